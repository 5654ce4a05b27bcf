package fence

import (
	"context"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// receive asks the questions of judge.go about a report, and acts on each verdict. Each question sees the effects of
// the earlier ones, because the evidence points to the live state.
func (f *Fence) receive(r *report) {
	members := f.Members()
	removed := f.removedAmong(r)
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.peer(r.MemberID)
	if judgeOrder(p.report, r) == reportOvertaken {
		return
	}
	defer f.announce()
	f.record(p, r)
	f.Links.Receive(r.MemberID, r.Links)
	e := evidence{own: f.current(), term: f.term, members: members, peer: r}
	defer f.state.Pin(&r.State)

	history, difference := judgeHistory(e)
	if history == keptApart {
		f.state.KeepApart(&r.State)
		f.edits++
	}
	p.diverged = difference
	if p.diverged != nil {
		p.dismiss()
		if v, why := judgeSplit(e); v == accidentalCluster {
			f.contradict(why.Error(), true)
			f.splitFrom = r.Members
		}
		return
	}
	if f.state.Conflict != "" && judgeConflict(e.own, members, f.witnesses()) == vindicated {
		f.state.Conflict = ""
		f.edits++
	}
	if v, why := judgeSelf(e); v == selfLost {
		f.lose(why)
	}
	if judgeRecord(e) == recordOutlived {
		f.state.Peers[r.MemberID] = r.Directory
		f.learned(lineage.Replaced)
	}
	switch v, why := judgePeer(e); v {
	case peerReportsLoss:
		p.forgot = why
		f.learned(f.state.LearnLost(&r.State))
	case peerLost:
		p.forgot = why
	case peerIntact:
		f.learn(p, r, removed)
		if judgeAdmission(e) == admitted {
			f.admit(p, r.Directory.Process())
		}
	}
}

// record stores a peer's latest report.
func (f *Fence) record(p *peer, r *report) {
	if p.report == nil && f.filtered {
		f.revokeEtcd() // it may have been admitted without a report
	}
	p.report, p.heard, p.contacted = r, time.Now(), true
	p.etcd, p.starting, p.forgot = false, false, nil
}

// witnesses returns the peers whose reports describe the present.
func (f *Fence) witnesses() (all []witness) {
	for _, p := range f.peers {
		if f.fresh(p) {
			all = append(all, witness{report: p.report, diverged: p.diverged != nil})
		}
	}
	return all
}

// learn takes over what an intact peer knows.
func (f *Fence) learn(p *peer, r *report, removed map[uint64]bool) {
	f.learned(f.state.Learn(&r.State, func(id uint64) bool { return !removed[id] }))
	if !f.state.Behind(&r.State) {
		p.seen = seen{r.Directory.Process(), r.Replaced}
	}
}

// receiveRoster acts on the member list of a peer that sends no reports.
func (f *Fence) receiveRoster(id uint64, roster peerhttp.Roster) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.peer(id)
	_, p.reached = parseProcess(roster.Process)
	v, why := judgeRoster(rosterEvidence{
		own: &f.state, peerID: id, members: roster.Members, process: p.reached,
		last: p.report, excluded: p.diverged != nil || p.forgot != nil,
	})
	if v == rosterIgnored {
		return
	}
	if p.reached != 0 && !p.etcd {
		f.filtered = true
		f.Logger.Warn("a proxy blocks the paths below /quoin/ on a peer port; treating the peer like etcd, so that lost data is neither "+
			"detected nor repaired", zap.String("remote-peer-id", membership.FormatID(id)))
	}
	p.dismiss()
	p.heard, p.contacted, p.etcd = time.Now(), true, true
	p.report, p.forgot, p.diverged = nil, nil, nil
	switch v {
	case selfEmptied:
		f.lose(why)
	case restoredAlone:
		p.diverged = why
	}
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

// learned acts on a change of what this member knows about its peers.
func (f *Fence) learned(change lineage.Change) {
	switch change {
	case lineage.Advanced:
		return
	case lineage.Restarted:
		f.sightings++
	case lineage.Replaced:
		f.edits++
	}
	for id, p := range f.peers {
		d, known := f.state.Peers[id]
		if !known || p.admission == nil {
			continue
		}
		if d.Lost || d.Process() != p.admission.process {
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
	f.sightings++ // how far it has written is evidence too
	p.admission = newAdmission(process, f.edits)
	p.admission.sightings = f.sightings
	signal(f.sighted)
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
