// Package forcenew rewrites the end of one member's raft log so that it continues alone after a permanent loss of quorum.
// --force-new-cluster writes the result to the WAL, and `quoinutl recover` applies it to a copy of the database.
//
// It appends membership changes that remove all other members, and marks the whole log as committed. They are applied like any other
// entries, so the database, raft's configuration and later snapshots stay consistent, and etcd can start from the result.
//
// The commit index is persisted later than the entries, so the tail of the log may have been acknowledged. Any other entry there is
// a write with an unknown outcome, which may take effect. etcd drops both.
//
// The exception is an uncommitted removal of this member, which could never rejoin (etcd#22686). An empty entry replaces it.
//
// A crash may leave only some of the changes; the next plan has the rest.
package forcenew

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// Survivor is what a member has on disk.
type Survivor struct {
	ID uint64
	// PeerURLs are used only if the log ends before the member was added. Without them, such a log is an error.
	PeerURLs []string
	// Members is the membership in the database, which has applied the log up to Applied.
	Members *membership.Cluster
	Applied uint64
	// Log holds the entries after From.
	From wal.Mark
	Log  *wal.Contents
}

// Plan is the new end of a log.
type Plan struct {
	// Members is the membership at the old end of the log.
	Members []membership.Member
	// Discarded are the indexes of the uncommitted removals of the survivor.
	Discarded []uint64
	// Needless means that the survivor is already the only member, and that this is committed.
	Needless bool
	// Log is the survivor's log after Write.
	Log *wal.Contents
	// Snapshot is where a new log starts that replaces Log. No entry leads to it, so no member can get there by a replay.
	Snapshot wal.Mark

	unchanged int // number of entries in Log that are on disk already
}

// NewPlan plans a new cluster. It changes nothing, and fails if the survivor was removed from its cluster.
func NewPlan(s Survivor) (*Plan, error) {
	committed := int(min(max(s.Log.HardState.GetCommit(), s.Applied, s.From.Index)-s.From.Index, uint64(len(s.Log.Entries))))
	p := &Plan{unchanged: len(s.Log.Entries)}
	entries, members := slices.Clone(s.Log.Entries), s.Members.Copy(discard{})
	pending := false
	for i, e := range entries {
		if e.GetType() != raftpb.EntryConfChange || e.GetIndex() <= s.Applied {
			continue
		}
		change := new(raftpb.ConfChange)
		if err := proto.Unmarshal(e.GetData(), change); err != nil {
			return nil, fmt.Errorf("cannot decode the configuration change in raft log entry %d: %w", e.GetIndex(), err)
		}
		pending = pending || i >= committed
		if i >= committed && change.GetType() == raftpb.ConfChangeRemoveNode && change.GetNodeId() == s.ID {
			entries[i] = &raftpb.Entry{Index: new(e.GetIndex()), Term: new(e.GetTerm()), Type: raftpb.EntryNormal.Enum()}
			p.Discarded, p.unchanged = append(p.Discarded, e.GetIndex()), min(p.unchanged, i)
			continue
		}
		_, _ = members.Apply(change) // the applier will reject the same changes
	}
	changes, err := changesToAlone(s, members)
	if err != nil {
		return nil, err
	}
	p.Members, p.Needless = members.Members(), len(changes) == 0 && !pending

	last, term := s.From.Index+uint64(len(entries)), max(1, s.Log.HardState.GetTerm(), s.From.Term)
	for _, change := range changes {
		data, err := proto.Marshal(change)
		if err != nil {
			return nil, err
		}
		last++
		entries = append(entries, &raftpb.Entry{Index: new(last), Term: new(term), Type: raftpb.EntryConfChange.Enum(), Data: data})
	}
	state := &raftpb.HardState{Term: new(term), Vote: new(s.Log.HardState.GetVote()), Commit: new(last)}
	p.Log = &wal.Contents{Metadata: s.Log.Metadata, HardState: state, Entries: entries}
	p.Snapshot = wal.Mark{Index: last + 1, Term: term + 1, ConfState: &raftpb.ConfState{Voters: []uint64{s.ID}}}
	return p, nil
}

// changesToAlone returns the changes that leave the survivor as the only member. It becomes a voter first, because a cluster must
// always have one.
func changesToAlone(s Survivor, members *membership.Cluster) (changes []*raftpb.ConfChange, err error) {
	self, known := members.Member(s.ID)
	switch {
	case members.IsRemoved(s.ID):
		return nil, fmt.Errorf("this member (%s) was removed from the cluster, so its data is out of date; "+
			"use another member's data directory, or restore a backup", membership.FormatID(s.ID))
	case !known && len(s.PeerURLs) == 0:
		return nil, errors.New("this member never caught up with the cluster: its log ends before it was added; " +
			"use another member's data directory, or restore a backup. To keep the little that it has, start it once with --force-new-cluster")
	case !known:
		add := membership.AddChange(membership.Member{ID: s.ID, PeerURLs: s.PeerURLs})
		if members.Validate(add) != nil { // an earlier member had its URLs
			for _, other := range members.Members() {
				changes = append(changes, membership.UpdateChange(other.ID, nil))
			}
		}
		changes = append(changes, add)
	case self.IsLearner:
		changes = append(changes, membership.PromoteChange(s.ID))
	}
	for _, other := range members.Members() {
		if other.ID != s.ID {
			changes = append(changes, membership.RemoveChange(other.ID))
		}
	}
	return changes, nil
}

// Write makes the plan durable in the WAL from which it was made.
func (p *Plan) Write(log *wal.WAL) error {
	if err := log.Append(p.Log.HardState, p.Log.Entries[p.unchanged:]); err != nil {
		return err
	}
	return log.Sync()
}

// discard drops the rows of a scratch membership.
type discard struct{}

func (discard) Put(backend.Bucket, []byte, []byte) {}
func (discard) Delete(backend.Bucket, []byte)      {}
