package datadir

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/wal"
)

// snapshotAt returns a snapshot with the database's member list.
func (d *Dir) snapshotAt(mark wal.Mark) *raftpb.Snapshot {
	return &raftpb.Snapshot{
		Data:     d.Store.Cluster().EncodeV2Store(),
		Metadata: &raftpb.SnapshotMetadata{Index: new(mark.Index), Term: new(mark.Term), ConfState: mark.ConfState},
	}
}

// replaceSnapshot takes a new snapshot in place of the lost .snap file of from, and drops the entries that it covers from contents.
// The file held the member list at from. The database has only the list at its consistent index, so the new snapshot is there.
func (d *Dir) replaceSnapshot(from wal.Mark, db backend.Applied, contents *wal.Contents) error {
	covered := contents.Entries[:db.Index-from.Index]
	mark := from
	if len(covered) > 0 {
		mark.Index, mark.Term = db.Index, covered[len(covered)-1].GetTerm()
	}
	// After a restore by etcdutl the database has the configuration of the old cluster, until the next membership change.
	if db.ConfState != nil && slices.ContainsFunc(covered, func(e *raftpb.Entry) bool { return e.GetType() == raftpb.EntryConfChange }) {
		mark.ConfState = db.ConfState
	}
	d.Snapshot = d.snapshotAt(mark)
	contents.Entries = contents.Entries[len(covered):]
	err := d.Snaps.Save(d.Snapshot)
	if err == nil && len(covered) > 0 {
		err = d.WAL.AppendSnapshot(mark)
	}
	if err != nil {
		return fmt.Errorf("member: recreate the snapshot file: %w", err)
	}
	d.Logger.Warn("recreated a missing or damaged snapshot file from the database",
		zap.String("dir", d.Config.SnapDir()), zap.Uint64("snapshot-index", mark.Index))
	return nil
}
