package raftnode

import (
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
)

func TestQueuesOmitWorkInProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		s.disk.shut()
		for index := range uint64(3) {
			s.replicate(10+index, 11+index, 1)
		}
		s.w.Expect(s.Queues()).To(Equal(Queues{Appends: 1, Applies: 2}), "the appends are merged")
	})
}

func TestOnlyALeaderReportsLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newEstablishedLeader(t)
		s.commitEntry(1)
		s.commitEntry(1)
		s.w.Expect(s.Lags(t.Context())).To(Equal(map[uint64]uint64{2: 2, 3: 0}))
		s.w.Expect(newFollower(t).Lags(t.Context())).To(BeNil())
	})
}
