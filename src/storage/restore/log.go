package restore

import (
	"errors"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// writeWAL creates a WAL with one ConfChange entry per initial member, and a raft snapshot at the last entry. The database holds
// the state of that snapshot.
func (m *Member) writeWAL(snapDir string) (err error) {
	metadata, err := (&pb.Metadata{NodeID: new(m.self.ID), ClusterID: new(m.cluster)}).MarshalVT()
	if err != nil {
		return err
	}
	var entries []*raftpb.Entry
	for i, peer := range m.initialMembers {
		change, err := proto.Marshal(membership.AddChange(peer))
		if err != nil {
			return err
		}
		entries = append(entries, &raftpb.Entry{
			Type: raftpb.EntryConfChange.Enum(), Term: new(uint64(membership.BootstrapTerm)), Index: new(uint64(i + 1)), Data: change,
		})
	}
	last := uint64(len(entries))
	w, err := wal.Create(m.stagingWAL, metadata, wal.Options{Logger: m.Logger})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	state := &raftpb.HardState{Term: new(uint64(membership.BootstrapTerm)), Vote: new(m.initialMembers[0].ID), Commit: new(last)}
	if err := w.Append(state, entries); err != nil {
		return err
	}
	if err := w.Sync(); err != nil {
		return err
	}
	dir, err := snap.Open(snapDir, snap.Options{Logger: m.Logger})
	if err != nil {
		return err
	}
	err = dir.Save(&raftpb.Snapshot{
		Data:     membership.EncodeImage(m.initialMembers, nil, ""),
		Metadata: &raftpb.SnapshotMetadata{Index: new(last), Term: new(uint64(membership.BootstrapTerm)), ConfState: m.confState()},
	})
	if err != nil {
		return err
	}
	return w.AppendSnapshot(wal.Mark{Index: last, Term: membership.BootstrapTerm, ConfState: m.confState()})
}
