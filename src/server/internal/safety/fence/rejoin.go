package fence

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// A lost member may have voted in terms that it no longer knows, and leaders may rely on entries that it no longer has. It rejoins
// in three steps, each of which needs a leader with a quorum that does not include it:
//
//  1. It starts a new incarnation, and waits until such a quorum has saved that while still in the leader's term. Every quorum that
//     its old vote was part of overlaps with this one. So no later term has a leader yet, and none can get one with the old vote.
//  2. It asks the leader for a snapshot that reaches the end of the leader's log. It has then acknowledged nothing that it lacks, and
//     the leader's record of its progress, which raft cannot reset, is true again.
//  3. Once the snapshot is applied, it votes in the terms after the leader's.

// request asks the leader of a term for a snapshot at Index or later. ID is random.
type request struct {
	ID     uint64 `json:"id"`
	Leader uint64 `json:"leader"`
	Term   uint64 `json:"term"`
	Index  uint64 `json:"index"`
}

// advanceRejoin takes the next step, if there is one. It returns an error if this member must exit instead. The caller holds mu.
func (f *Fence) advanceRejoin(members []membership.Member) error {
	if !f.state.Rejoining || f.state.Conflict != "" {
		return nil
	}
	if f.restoring {
		if f.restored() && min(f.Applied.Load(), f.Node.Synced()) >= f.rejoin.Index {
			rareRejoined.Reach()
			f.regainVote(f.rejoin.Term)
		}
		return nil
	}
	if err := f.checkMayRejoin(members); err != nil {
		return err
	}
	leader := f.leader()
	switch {
	case leader == nil:
		f.resume(members)
	case f.state.Directory.Lost:
		// A process at another address could not receive the snapshot. It must not supersede the one that may only be cut off.
		if leader.Reached == f.process && f.hasQuorum(leader, func(r *report) bool { return !r.Disputed }) {
			f.renew(f.recent())
		}
	case f.rejoin != nil && f.rejoin.Term == leader.Term:
	case f.knowsIncarnation(leader) && f.hasQuorum(leader, f.knowsIncarnation):
		f.rejoin = &request{ID: rand.Uint64(), Leader: leader.MemberID, Term: leader.Term, Index: leader.History.Last()}
		f.pokeAll()
	}
	return nil
}

// etcdAmong describes a voter that does not take part in this protocol, or returns "".
func (f *Fence) etcdAmong(members []membership.Member) (obstacle string) {
	for _, m := range members {
		if p := f.peers[m.ID]; p != nil && p.etcd && !m.IsLearner && f.heardLately(p) {
			obstacle = describe(members, m.ID) + " runs etcd or an older quoin, or a proxy blocks its paths below /quoin/"
		}
	}
	return obstacle
}

// checkMayRejoin returns an error if the operator has to replace this member.
func (f *Fence) checkMayRejoin(members []membership.Member) error {
	if err := f.checkMounted(); err != nil {
		return err
	}
	obstacle := f.etcdAmong(slices.Concat(members, f.listedByPeers()))
	if !f.options.AutoRejoin {
		obstacle = "--auto-rejoin is off"
	}
	switch {
	case obstacle == "":
		return nil
	case f.state.Blank():
		return fmt.Errorf("%w; it cannot rejoin by itself, because %s", &errs.AlreadyBootstrappedError{ID: f.id}, obstacle)
	}
	return fmt.Errorf("member: this member's raft log lacks entries that it has acknowledged: %w; "+
		"it cannot rejoin by itself, because %s. Start it with its most recent data directory, or remove it from the cluster, "+
		"add it again, move %s aside and start it with --initial-cluster-state=existing", f.cause(), obstacle, f.options.DataDir)
}

// checkMounted returns an error if this member has lost its data only because a volume is not mounted. Its peers remember the volumes.
func (f *Fence) checkMounted() error {
	if !f.state.Directory.Lost {
		return nil
	}
	var last *lineage.Directory
	for _, r := range f.recent() {
		if seen, known := r.Peers[f.id]; known && (last == nil || seen.Newer(*last)) {
			last = &seen
		}
	}
	if last == nil {
		return nil
	}
	return f.state.Directory.Volumes.CheckMounted(last.Volumes)
}

// cause returns what this member has forgotten.
func (f *Fence) cause() error {
	if f.lost == nil {
		return errors.New("its data directory was found emptied or rolled back at an earlier start")
	}
	return f.lost
}

// recent returns the reports that describe the present, of the peers that this member could join, by ID.
func (f *Fence) recent() (reports []*report) {
	for _, id := range slices.Sorted(maps.Keys(f.peers)) {
		if p := f.peers[id]; f.fresh(p) && p.diverged == nil && !p.report.Rejoining {
			reports = append(reports, p.report)
		}
	}
	return reports
}

// leader returns the report of the leader with the highest term that lists this member, or nil.
func (f *Fence) leader() (leader *report) {
	for _, r := range f.recent() {
		if r.Leads && peerURLs(r.Members, f.id) != nil && (leader == nil || r.Term > leader.Term) {
			leader = r
		}
	}
	return leader
}

// hasQuorum reports whether a majority of the leader's voters are in its term and agree. This member counts as down.
func (f *Fence) hasQuorum(leader *report, agrees func(*report) bool) bool {
	voters, agreeing, recent := 0, 0, f.recent()
	for _, m := range leader.Members {
		if m.IsLearner {
			continue
		}
		voters++
		if slices.ContainsFunc(recent, func(r *report) bool { return r.MemberID == m.ID && r.Term == leader.Term && agrees(r) }) {
			agreeing++
		}
	}
	return agreeing > voters/2
}

func (f *Fence) knowsIncarnation(r *report) bool {
	seen := r.Peers[f.id]
	return seen.ID == f.state.Directory.ID && !seen.Lost
}

// renew starts an incarnation that supersedes all that any peer knows. Until then the original directory can still come back.
func (f *Fence) renew(reports []*report) {
	var highest uint64
	for _, r := range reports {
		highest = max(highest, r.Peers[f.id].Incarnation)
	}
	f.state.Directory = f.current().Directory.Renewed(highest)
	if f.state.Blank() {
		clear(f.state.Peers) // it may have met members of another history
	}
	f.edits++
	f.pokeAll()
}

// regainVote lets this member vote in the terms after one.
func (f *Fence) regainVote(after uint64) {
	f.state.Rejoining, f.state.VotedUpTo = false, max(f.state.VotedUpTo, after)
	f.lost, f.rejoin, f.restoring = nil, nil, false
	// If this is not saved in time, the next start rejoins once more.
	f.edits++
	f.pokeAll()
	f.announce()
}

// serveRejoins starts a transfer for each new request to this member. The caller holds mu.
func (f *Fence) serveRejoins() {
	for id, p := range f.peers {
		if p.report == nil || p.admission == nil || p.admission.process != p.report.Directory.Process() {
			continue
		}
		if r := p.report.Rejoin; r != nil && r.Leader == f.id && r.Term == f.term && r.ID != p.served && f.heardLately(p) {
			p.served = r.ID
			f.Stopper.Go(func() { f.serveRejoin(id, *r) })
		}
	}
}

// serveRejoin sends a snapshot once a quorum has confirmed this leader and the requested index is applied.
func (f *Fence) serveRejoin(id uint64, r request) {
	ctx, cancel := context.WithTimeout(f.Stopper.Context(), f.options.RequestTimeout)
	defer cancel()
	err := f.Reads.Wait(ctx)
	if err == nil {
		err = f.awaitApplied(ctx, r.Index)
	}
	if status := f.Node.Status(); err != nil || status.Lead != f.id || status.HardState.GetTerm() != r.Term {
		f.SnapshotSent(id, false)
		return
	}
	f.Logger.Info("sending a snapshot to a member that lost its data", zap.String("remote-peer-id", membership.FormatID(id)))
	f.SendSnapshot(&raftpb.Message{Type: raftpb.MsgSnap.Enum(), From: new(f.id), To: new(id), Term: new(r.Term)})
}

// SnapshotSent reports the end of any transfer to a member. After a failure, its request is served again when it is repeated.
func (f *Fence) SnapshotSent(id uint64, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p := f.peers[id]; p != nil && p.report != nil && !ok {
		withoutRequest := *p.report
		withoutRequest.Rejoin = nil
		p.report, p.served = &withoutRequest, 0
	}
}
