package fence

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/internal/cluster/peerhttp"
	"quoin.dev/server/internal/safety/lineage"
	"quoin.dev/server/membership"
)

// errPeerLost is the verdict on a peer that has itself reported that it is lost.
var errPeerLost = errors.New("its data directory was emptied or rolled back")

// hasServed reports whether a member is listed with client URLs, which it publishes only once it has data.
func hasServed(members []membership.Member, id uint64) bool {
	return slices.ContainsFunc(members, func(m membership.Member) bool { return m.ID == id && len(m.ClientURLs) > 0 })
}

func votersOf(members []membership.Member) []membership.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m membership.Member) bool { return m.IsLearner })
}

// receive judges a peer and this member by the peer's report.
func (f *Fence) receive(r *report) {
	members := f.Members()
	removed := f.removedAmong(r)
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.peer(r.MemberID)
	if last := p.report; last != nil && last.Directory.Process() == r.Directory.Process() && last.Number > r.Number {
		return
	}
	defer f.announce()
	if p.report == nil && f.filtered {
		f.revokeEtcd() // it may have been admitted without a report
	}
	p.report, p.heard, p.contacted, p.etcd, p.starting, p.forgot = r, time.Now(), true, false, false, nil
	own := f.current()
	defer own.Pin(&r.State)
	if p.diverged = diverged(own, members, r); p.diverged == nil && own.KeepApart(&r.State) {
		p.diverged = lineage.Diverged(own, &r.State)
		f.edits++
	}
	if p.diverged != nil {
		p.dismiss()
		f.judgeSplit(r, members)
		return
	}
	if own.Conflict != "" && f.vindicated(votersOf(members)) {
		own.Conflict = "" // the peers have their original data back
		f.edits++
	}
	f.judgeSelf(r)
	if r.Directory.Lost {
		p.forgot = errPeerLost
		f.learned(own.LearnLost(&r.State))
		return
	}
	if lineage.Outlived(&r.State, own) {
		own.Peers[r.MemberID] = r.Directory
		f.learned(lineage.Replaced)
	}
	if own.Outdates(&r.State) {
		return
	}
	if p.forgot = lineage.Forgot(&r.State, own, hasServed(members, r.MemberID), false); p.forgot != nil || own.Directory.Lost {
		return
	}
	f.learned(own.Learn(&r.State, func(id uint64) bool { return !removed[id] }))
	if !own.Behind(&r.State) {
		p.seen = seen{r.Directory.Process(), r.Replaced}
	}
	if f.state.Conflict == "" && !own.Peers[r.MemberID].Lost {
		f.admit(p, r.Directory.Process())
	}
}

// diverged is lineage.Diverged, with the evidence of the member lists. It covers two cases in which the terms that
// would contradict each other may no longer be listed.
func diverged(own *lineage.State, members []membership.Member, r *report) error {
	// A member that has forgotten its peers accepts writes alone, and a rejoin would overwrite them.
	ranAlone := func(member, witness *lineage.State, list []membership.Member) bool {
		voters := votersOf(list)
		return len(voters) == 1 && voters[0].ID == member.MemberID && member.History.Elected() && !member.Rejoining &&
			witness.History.Elected() && peerURLs(list, witness.MemberID) == nil && lineage.Forgot(member, witness, false, false) != nil
	}
	// A directory of etcd says that both members have served, but its own member has never started in the other's history.
	predates := func(old, young *lineage.State, oldList, youngList []membership.Member) bool {
		return lineage.Unrelated(young, old) && hasServed(oldList, old.MemberID) && hasServed(oldList, young.MemberID) &&
			peerURLs(youngList, old.MemberID) != nil && !hasServed(youngList, old.MemberID)
	}
	switch err := lineage.Diverged(own, &r.State); {
	case err != nil:
		return err
	case ranAlone(own, &r.State, members):
		return errors.New("this member lost its data and has run as a cluster of one since")
	case ranAlone(&r.State, own, r.Members):
		return errors.New("the peer lost its data and has run as a cluster of one since")
	case predates(own, &r.State, members, r.Members):
		return fmt.Errorf("the peer's history starts from %s, but this member's data comes from an older cluster", r.History.Origin)
	case predates(&r.State, own, r.Members, members):
		return fmt.Errorf("this member's history starts from %s, but the peer's data comes from an older cluster", own.History.Origin)
	}
	return nil
}

// judgeSplit fences this member if a diverged peer belongs to a cluster that has grown from it. Having forgotten the members that were
// added, this one has a quorum of its own, and both would serve. Unless the peer leads, that quorum must be a minority of the peer's
// voters: one that has added members of its own has replaced the old cluster.
func (f *Fence) judgeSplit(r *report, members []membership.Member) {
	_, met := r.Peers[f.id]
	theirs := votersOf(r.Members)
	grown := slices.ContainsFunc(theirs, func(m membership.Member) bool {
		return peerURLs(members, m.ID) == nil && (met || m.ID == r.MemberID)
	})
	ours := slices.DeleteFunc(votersOf(members), func(m membership.Member) bool { return !hasServed(members, m.ID) })
	minority := len(ours) <= len(theirs)/2 && !slices.ContainsFunc(ours, func(m membership.Member) bool { return peerURLs(theirs, m.ID) == nil })
	if (r.Leads || minority) && peerURLs(r.Members, f.id) != nil && grown && lineage.Accidental(&f.state, &r.State) {
		f.contradict(fmt.Sprintf("%s is in the cluster that this member belonged to before it lost its data and started a second one", r.name()), true)
		f.splitFrom = r.Members
	}
}

// vindicated reports whether a leader, or peers that form a quorum with this member, have its history, and no other history has a leader.
func (f *Fence) vindicated(voters []membership.Member) bool {
	sharing, leads := 1, false
	for id, p := range f.peers {
		switch {
		case !f.fresh(p):
		case p.diverged != nil || !p.report.History.Holds(f.state.History.Committed()):
			if p.report.Leads { // even if it has yet to commit the entries that differ
				return false
			}
		default:
			if leads = leads || p.report.Leads; peerURLs(voters, id) != nil {
				sharing++
			}
		}
	}
	return leads || !f.state.Split && sharing > max(1, len(voters)/2)
}

// contradict fences this member until an operator acts, or it is vindicated.
func (f *Fence) contradict(evidence string, split bool) {
	if f.state.Conflict == "" {
		f.state.Conflict, f.state.Split = evidence, split
		f.edits++
		f.revokeAll()
	}
}

// removedAmong returns the members that this one or a report knows, and that are no peers any more.
func (f *Fence) removedAmong(r *report) map[uint64]bool {
	removed := map[uint64]bool{}
	f.mu.Lock()
	for id := range f.state.Peers {
		removed[id] = true
	}
	f.mu.Unlock()
	for id := range r.Peers {
		removed[id] = true
	}
	for id := range removed {
		removed[id] = !f.IsPeer(id) // it may wait for a snapshot to be installed, so not under mu
	}
	return removed
}

// judgeSelf fences this member if a peer knows that it has forgotten something.
func (f *Fence) judgeSelf(r *report) {
	own := &f.state
	if r.Blank() && !own.Blank() {
		return // what it has seen may belong to another history
	}
	// A leader of this history that rejects this member has a quorum without it.
	stands := lineage.Outlived(own, &r.State) && !(r.Leads && r.History.Follows(own.History))
	if err := lineage.Forgot(own, &r.State, hasServed(r.Members, f.id), true); err != nil && !stands {
		f.lose(fmt.Errorf("%w, according to %s", err, r.name()))
		return
	}
	// The leader knows exactly what it relies on. Other peers know only what was reported a moment ago.
	if acked := r.Acked[f.id]; !own.Rejoining && f.term <= r.Term && !own.History.Shares(r.History, acked) {
		f.lose(fmt.Errorf("%w: the leader, %s, has recorded that this member acknowledged raft index %d",
			lineage.ErrRolledBack, r.name(), acked))
	}
}

// receiveRoster judges by the member list of a peer that sends no reports.
func (f *Fence) receiveRoster(id uint64, roster peerhttp.Roster) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.peer(id)
	_, p.reached = parseProcess(roster.Process)
	if p.report != nil && (p.report.Directory.Process() == p.reached || p.reached != 0 && (p.diverged != nil || p.forgot != nil)) {
		return // reports got through before, and a proxy's response ends no verdict
	}
	if p.reached != 0 && !p.etcd {
		f.filtered = true
		f.Logger.Warn("a proxy blocks the paths below /quoin/ on a peer port; treating the peer like etcd, so that lost data is neither "+
			"detected nor repaired", zap.String("remote-peer-id", membership.FormatID(id)))
	}
	p.dismiss()
	p.report, p.heard, p.contacted, p.etcd, p.forgot, p.diverged = nil, time.Now(), true, true, nil, nil
	switch served := hasServed(roster.Members, f.id); {
	case served && f.state.Blank():
		f.lose(fmt.Errorf("%w, according to member %x", lineage.ErrEmptied, id))
	case served && f.state.JustRestored():
		p.diverged = fmt.Errorf("this member's data %w", lineage.ErrRestoredAlone)
	}
}

// learned acts on a change of what this member knows about its peers.
func (f *Fence) learned(change lineage.Change) {
	if change == lineage.Advanced {
		return
	}
	f.edits++
	for id, p := range f.peers {
		if d, known := f.state.Peers[id]; known && p.admission != nil && (d.Lost || d.Process() != p.admission.process) {
			p.dismiss()
		}
	}
	if change == lineage.Replaced {
		f.replaced, f.voidUpTo = f.replaced+1, f.term
		f.pokeAll()
	}
}

// lose fences this member until it has rejoined.
func (f *Fence) lose(why error) {
	if f.state.Directory.Lost {
		return
	}
	rareLost.Reach()
	f.state.Directory.Lost, f.state.Rejoining = true, true
	f.lost, f.rejoin, f.restoring = why, nil, false
	f.edits++
	f.revokeAll()
	f.pokeAll()
}

func (f *Fence) admit(p *peer, process uint64) {
	if p.admission != nil && p.admission.process == process {
		return
	}
	p.dismiss()
	f.edits++ // how far it has written is evidence too
	p.admission = newAdmission(process, f.edits)
}

func newAdmission(process, edits uint64) *admission {
	ctx, revoke := context.WithCancel(context.Background())
	return &admission{process: process, edits: edits, ctx: ctx, revoke: revoke}
}

// dismiss closes the connections to the peer's admitted process, if there is one.
func (p *peer) dismiss() {
	if p.admission != nil {
		p.admission.revoke()
		p.admission = nil
	}
}

func (f *Fence) revokeAll() {
	for _, p := range f.peers {
		p.dismiss()
	}
	f.revokeEtcd()
	f.announce()
}

func (f *Fence) revokeEtcd() {
	if f.etcd != nil {
		f.etcd.revoke()
		f.etcd = nil
	}
}
