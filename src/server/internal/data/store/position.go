package store

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/membership"
)

// LockApply excludes other batches, Position and Replace until UnlockApply.
func (s *Store) LockApply() { s.applyMu.Lock() }

// UnlockApply ends LockApply.
func (s *Store) UnlockApply() { s.applyMu.Unlock() }

// Advance records the last applied entry. A nil confState leaves raft's configuration unchanged. After startup the caller must
// hold LockApply.
func (s *Store) Advance(index, term uint64, confState *raftpb.ConfState) {
	if confState != nil {
		s.confState = confState
		s.memberWrites++
	}
	s.appliedTerm = term
	s.Loader.release(index)
	s.beginDigests(index)
	s.Applied.Advance(index)
}

// Position describes the last applied entry as a raft snapshot. Its data is only the member list, which old etcd versions read.
func (s *Store) Position() *raftpb.Snapshot {
	p, _ := s.positionAndWrites()
	return p
}

func (s *Store) positionAndWrites() (*raftpb.Snapshot, uint64) {
	s.applyMu.Lock()
	defer s.applyMu.Unlock()
	s.Meter.MemberReads.Inc()
	return &raftpb.Snapshot{
		Data:     s.state.Members.Copy(Discard{}).EncodeV2Store(), // the copy omits members that are not applied yet
		Metadata: &raftpb.SnapshotMetadata{Index: new(s.Applied.Load()), Term: new(s.appliedTerm), ConfState: proto.CloneOf(s.confState)},
	}, s.memberWrites
}

// Snapshot returns a recent position and a copy of the database at exactly that position. A later copy would not do: a receiver
// that crashed before it had the entries in between would find its database ahead of its log.
//
// Applying continues during the flush, so the copy determines the index. The member list must be the same before and after.
func (s *Store) Snapshot() (*raftpb.Snapshot, *backend.Snapshot, error) {
	for range maxSnapshotAttempts {
		p, writes := s.positionAndWrites()
		var snapshot *backend.Snapshot
		err := s.WithBackend(func(b *backend.Backend) (err error) {
			snapshot, err = b.Snapshot()
			return err
		})
		if err != nil {
			return nil, nil, err
		}
		at := snapshot.Applied()
		after, writesAfter := s.positionAndWrites()
		if index := after.GetMetadata().GetIndex(); at.Index > index || at.Index < p.GetMetadata().GetIndex() {
			_ = snapshot.Close()
			return nil, nil, fmt.Errorf("member: the database is at raft index %d, but the WAL is only replayed up to index %d; retry later",
				at.Index, index)
		}
		if writes == writesAfter {
			if at.Index > p.GetMetadata().GetIndex() {
				p.Metadata.Index, p.Metadata.Term = new(at.Index), new(at.Term)
			}
			return p, snapshot, nil
		}
		_ = snapshot.Close()
	}
	return nil, nil, errors.New("member: the member list keeps changing; retry later")
}

// maxSnapshotAttempts bounds the flushes of one call of Snapshot.
const maxSnapshotAttempts = 8

// StaleMembers lists the members that are in the database but not in raft's configuration at the same entry. It returns none
// during replay, when the database legitimately has members that raft has not seen yet.
func (s *Store) StaleMembers() (list []membership.Member) {
	s.applyMu.Lock()
	confState, members := s.confState, s.Cluster().Copy(Discard{}).Members() // the copy omits members that are not applied yet
	consistent, _ := s.backend.Applied()
	replaying := s.Applied.Load() < consistent
	s.applyMu.Unlock()
	if replaying || len(confState.GetVoters()) == 0 {
		return nil
	}
	for _, one := range members {
		if !inConfig(confState, one.ID) {
			list = append(list, one)
		}
	}
	return list
}

func inConfig(c *raftpb.ConfState, id uint64) bool {
	return slices.Contains(slices.Concat(c.GetVoters(), c.GetLearners(), c.GetVotersOutgoing(), c.GetLearnersNext()), id)
}
