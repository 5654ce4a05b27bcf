package store_test

import (
	"os"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/vfs"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/store/storetest"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/membership"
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

func TestSnapshotLetsApplyingContinue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, synced := NewWithT(t), make(chan struct{})
		s := storetest.New(t, vfs.OS(), config.Default())
		s.Config.DataDir = t.TempDir()
		s.AwaitLog = func(uint64) error { <-synced; return nil }
		w.Expect(os.MkdirAll(s.Config.SnapDir(), 0o700)).To(Succeed())
		w.Expect(s.Open()).To(Succeed())
		defer s.Close()
		apply := func(index uint64, confState *raftpb.ConfState) {
			s.LockApply()
			defer s.UnlockApply()
			_, db := s.Current()
			db.Commit(backend.Applied{Index: index, Term: 2, ConfState: confState})
			s.Advance(index, 2, confState)
		}
		apply(1, &raftpb.ConfState{Voters: []uint64{1}})
		go func() {
			defer close(synced)
			synctest.Wait()
			apply(2, &raftpb.ConfState{Voters: []uint64{1, 2}})
			apply(3, nil)
		}()
		position, db, err := s.Snapshot()
		w.Expect(err).NotTo(HaveOccurred())
		defer db.Close()
		w.Expect(position.GetMetadata().GetIndex()).To(Equal(db.Applied().Index))
		w.Expect(position.GetMetadata().GetConfState().GetVoters()).To(Equal(db.Applied().ConfState.GetVoters()))
	})
}
