package store

import (
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/api/version"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
)

// MembersAt returns the membership at a snapshot, or at the start of the log. It returns nil if the snapshot does not record it.
func MembersAt(from *raftpb.Snapshot) *membership.Cluster {
	history := membership.New(Discard{}, membership.Options{MaxLearners: math.MaxInt})
	if from == nil {
		return history
	}
	then, err := membership.DecodeImage(from.GetData())
	confState := from.GetMetadata().GetConfState()
	then.Members = slices.DeleteFunc(then.Members, func(m membership.Member) bool { return !inConfig(confState, m.ID) })
	if err != nil || len(then.Members) != len(confState.GetVoters())+len(confState.GetLearners()) {
		return nil
	}
	changes := make([]*raftpb.ConfChange, 0, 2*len(then.Removed)+len(then.Members))
	for _, id := range then.Removed {
		changes = append(changes, membership.AddChange(membership.Member{ID: id, IsLearner: true}), membership.RemoveChange(id))
	}
	for _, m := range then.Members {
		m.IsLearner = slices.Contains(confState.GetLearners(), m.ID) // see etcd#21694
		changes = append(changes, membership.AddChange(m))
	}
	for _, change := range changes {
		if _, err := history.Apply(change); err != nil {
			return nil
		}
	}
	return history
}

func (s *Store) loadMembers(view *backend.View, b *backend.Backend) (*membership.Cluster, error) {
	return membership.Load(view, b, membership.Options{MaxLearners: s.Config.Limits.MaxLearners, Version: version.API})
}

// AdoptLegacy rewrites the rows that etcd 3.4 and 3.5 do not keep exact: the members, raft's configuration and the term. applied are the
// entries from the snapshot up to the consistent index. It does nothing to newer databases. Call it before anything uses the state.
func (s *Store) AdoptLegacy(from *raftpb.Snapshot, applied []*raftpb.Entry) error {
	index, term := s.backend.Applied()
	stored := s.state.Members
	if before35 := term == 0 && len(stored.Members()) > 0; !before35 && !legacy.Is(stored.Version()) {
		return nil
	}
	list := MembersAt(from)
	if list == nil || index != from.GetMetadata().GetIndex()+uint64(len(applied)) {
		return nil
	}
	term = from.GetMetadata().GetTerm()
	if len(applied) > 0 {
		term = applied[len(applied)-1].GetTerm()
	}
	members := legacy.Members(list, applied, stored)
	return s.rewriteMembers(members, list.Removed(), backend.Applied{Index: index, Term: term, ConfState: membership.ConfStateOf(members)})
}

func (s *Store) rewriteMembers(members []membership.Member, removed []uint64, at backend.Applied) (err error) {
	before := s.backend.View()
	err = schema.ClearMembership(before, s.backend)
	if before.Close(); err != nil {
		return err
	}
	for _, m := range members {
		schema.PutMember(s.backend, m)
	}
	for _, id := range removed {
		schema.RemoveMember(s.backend, id)
	}
	s.backend.Commit(at)
	if err := s.backend.Flush(); err != nil { // a view has the ConfState of the file
		return err
	}
	after := s.backend.View()
	defer after.Close()
	loaded, err := s.loadMembers(after, s.backend)
	if err != nil {
		return err
	}
	s.state.Members = loaded
	s.members.Store(loaded)
	return nil
}
