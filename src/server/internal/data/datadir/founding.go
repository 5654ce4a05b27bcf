package datadir

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// completeFounding repairs a log whose first write was torn. That write holds the entries that add the founders, followed by the hard
// state. Without the hard state raft treats them as uncommitted and has no voters, so a cluster that lost power at that moment would
// never elect a leader. Raft recommends a stored configuration instead of such entries, but our log must start like etcd's.
//
// If all the entries are there, they are committed: every founder assumes so without a vote. Otherwise nothing was ever synced or
// acknowledged, so the log is emptied and the cluster is founded again.
func (d *Dir) completeFounding(from wal.Mark, contents *wal.Contents) {
	if from.Index != 0 || !raft.IsEmptyHardState(contents.HardState) || len(contents.Entries) == 0 {
		return
	}
	rareTornFounding.Reach()
	founders := foundersIn(contents.Entries)
	last := contents.Entries[len(contents.Entries)-1]
	switch {
	case len(founders) > 0 && membership.ClusterID(founders) == d.ClusterID:
		contents.HardState = &raftpb.HardState{Term: new(last.GetTerm()), Vote: new(uint64(0)), Commit: new(uint64(len(founders)))}
	case len(founders) == len(contents.Entries):
		contents.Entries = nil
	}
}

// foundersIn lists the members that the first entries of a log add.
func foundersIn(entries []*raftpb.Entry) (ids []uint64) {
	for _, e := range entries {
		if e.GetTerm() != membership.BootstrapTerm || e.GetType() != raftpb.EntryConfChange {
			break
		}
		change := store.ConfChangeOf(e)
		if change.GetType() != raftpb.ConfChangeAddNode {
			break
		}
		ids = append(ids, change.GetNodeId())
	}
	return ids
}
