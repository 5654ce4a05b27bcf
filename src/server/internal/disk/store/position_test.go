package store_test

import (
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/server/internal/disk/store/storetest"
	"quoin.dev/server/membership"
	"quoin.dev/storage/backend"
)

// During replay the member list is ahead of raft's configuration, and has members that raft has not seen yet.
func TestNoMemberIsStaleDuringReplay(t *testing.T) {
	w := NewWithT(t)
	s := storetest.Open(t)
	state, db := s.Current()
	for id := range uint64(2) {
		_, err := state.Members.Apply(membership.AddChange(membership.Member{ID: id + 1}))
		w.Expect(err).NotTo(HaveOccurred())
	}
	db.Commit(backend.Applied{Index: 2, Term: 1})

	s.Advance(1, 1, &raftpb.ConfState{Voters: []uint64{1}})
	w.Expect(s.StaleMembers()).To(BeEmpty())
	_, _, err := s.Snapshot()
	w.Expect(err).To(HaveOccurred(), "nor can a snapshot be sent")

	s.Advance(2, 1, nil)
	w.Expect(s.StaleMembers()).To(HaveExactElements(HaveField("ID", uint64(2))))
	s.Advance(3, 1, &raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2}})
	w.Expect(s.StaleMembers()).To(BeEmpty())
}
