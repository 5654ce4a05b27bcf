package applier

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/state/apply"
)

// Installing reports whether a snapshot is being installed.
func (a *Applier) Installing() bool { return a.installing.Load() }

// Install implements raftnode.Machine. It replaces the whole state with the database that came with the snapshot.
func (a *Applier) Install(snapshot *raftpb.Snapshot) {
	a.installing.Store(true)
	defer a.installing.Store(false)
	index := snapshot.GetMetadata().GetIndex()
	a.Logger.Info("applying snapshot", zap.Uint64("snapshot-index", index), zap.Uint64("applied-index", a.Store.Applied.Load()))
	if err := a.install(snapshot); err != nil {
		a.halted = true
		a.OnFatal(fmt.Errorf("member: install the snapshot at index %d: %w", index, err))
		return
	}
	a.Logger.Info("applied snapshot", zap.Uint64("snapshot-index", index))
}

func (a *Applier) install(snapshot *raftpb.Snapshot) error {
	meta := snapshot.GetMetadata()
	a.V2.Snapshot(snapshot.GetData())
	err := a.Store.Replace(a.Snaps, snapshot, func(state *apply.State) {
		a.Snapshots.Reset(meta.GetIndex(), state.Members)
		a.Links.Sync(state.Members.Members())
		a.Alarmed(state.Alarms.Raised(a.ID, pb.AlarmType_CORRUPT))
	})
	if err != nil {
		return err
	}
	a.continueFrom(snapshot)
	a.Proposer.SnapshotInstalled(meta.GetTerm())
	err = a.WAL.Release(meta.GetIndex())
	a.Installed()
	return err
}
