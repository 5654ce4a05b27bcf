package applier

import (
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
)

// Metric labels of applied and of rejected membership changes.
var (
	appliedLabels = map[membership.EffectKind]string{
		membership.Added: "create", membership.Removed: "delete", membership.Updated: "update", membership.Promoted: "update",
	}
	rejectedLabels = map[raftpb.ConfChangeType]string{
		raftpb.ConfChangeAddNode: "create", raftpb.ConfChangeAddLearnerNode: "create",
		raftpb.ConfChangeRemoveNode: "delete", raftpb.ConfChangeUpdateNode: "update",
	}
)

// applyConfChange applies a membership change to the member list, raft and the transport. If the list rejects it, raft gets an empty
// change, so that both stay equal.
func (a *Applier) applyConfChange(e *raftpb.Entry) *raftpb.ConfState {
	change := store.ConfChangeOf(e)
	if e.GetIndex() <= a.consistent {
		return a.replayConfChange(change)
	}
	effect, err := legacy.ApplyChange(a.state.Members, change)
	if err != nil {
		rareRejectedChange.Reach()
		a.Meter.RefusedWrites.Inc(rejectedLabels[change.GetType()])
		a.Logger.Warn("rejected a membership change", zap.Uint64("index", e.GetIndex()), zap.Error(err))
		change.NodeId = new(uint64(0))
		a.applyToRaft(change)
		a.complete(change.GetId(), proposal.Outcome{Result: apply.Result{Err: err}})
		return nil
	}
	confState := a.applyToRaft(change)
	if confState == nil {
		return nil
	}
	a.Meter.MemberWrites.Inc(appliedLabels[effect.Kind])
	a.Links.Apply(effect)
	if effect.Kind == membership.Added && legacy.MaySkipChecks(a.state.Members.Version()) {
		a.Snapshots.Force() // the new member could not tell which of the old entries etcd has allowed
	}
	a.complete(change.GetId(), proposal.Outcome{Members: a.state.Members.Members()})
	a.Logger.Info("applied a membership change", zap.Stringer("type", change.GetType()),
		zap.String("member-id", membership.FormatID(change.GetNodeId())))
	return confState
}

func (a *Applier) complete(id uint64, o proposal.Outcome) {
	if w := a.Proposer.Take(id); w != nil {
		a.completions = append(a.completions, completion{w, o})
	}
}

// applyToRaft returns raft's new configuration, or nil if the node has stopped.
func (a *Applier) applyToRaft(change *raftpb.ConfChange) *raftpb.ConfState {
	confState := a.Node.ApplyConfChange(change)
	a.halted = confState == nil
	return confState
}

// replayConfChange shows raft a change that the database already contains. A change that was rejected must be rejected again, or
// raft would wait for the vote of a member that does not exist.
func (a *Applier) replayConfChange(change *raftpb.ConfChange) *raftpb.ConfState {
	if a.wasRefused(change) {
		change.NodeId = new(uint64(0))
	}
	return a.applyToRaft(change)
}

// wasRefused reports whether a change was rejected when it was first applied. The member list in the database is newer than the
// change, so the list of that time is rebuilt in a.history.
func (a *Applier) wasRefused(change *raftpb.ConfChange) bool {
	if a.history == nil {
		return false
	}
	effect, err := a.history.Apply(change)
	if err != nil {
		return true
	}
	if effect.Kind != membership.Added {
		return false
	}
	// An added member is still in the database, as current or as removed. This also detects a rejection by the learner
	// limit, which may have been different then.
	id := change.GetNodeId()
	if _, known := a.state.Members.Member(id); known || a.state.Members.IsRemoved(id) {
		return false
	}
	_, _ = a.history.Apply(membership.RemoveChange(id)) // it has just been added, so it can be removed
	return true
}
