package raftnode

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

func TestBacklogCountsEntriesUntilTheyAreAppliedOrOverwritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		s.replicate(10, 10, 100)
		s.replicate(11, 10, 20)
		s.w.Expect(s.BacklogBytes()).To(BeEquivalentTo(120))
		s.receive(raftpb.MsgApp, 3, 2, appendOf(11, 2, 10, 3))
		s.w.Expect(s.BacklogBytes()).To(BeEquivalentTo(103))
		for i, want := range []int64{3, 0} {
			s.receive(raftpb.MsgHeartbeat, 3, 2, &raftpb.Message{Commit: new(uint64(11 + i))})
			s.w.Expect(s.BacklogBytes()).To(Equal(want))
		}
	})
}

func TestBacklogDelaysAppendsAndDropsThemAtTwiceTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t, withLimits(Limits{BacklogBytes: 100}))
		waited := func() time.Duration {
			begun := time.Now()
			s.AwaitCapacity(t.Context())
			return time.Since(begun)
		}
		s.machine.shut()
		s.replicate(10, 11, 100)
		s.w.Expect(waited()).To(BeZero(), "at the limit")
		s.replicate(11, 12, 100)
		s.replicate(12, 13, 1)
		s.expectSent("up to twice the limit", "AppResp index=11", "AppResp index=12", "AppResp index=13")

		s.replicate(13, 13, 1)
		s.expectSent("beyond twice the limit")
		s.replicate(13, 13)
		s.receive(raftpb.MsgProp, 3, 0, &raftpb.Message{Entries: []*raftpb.Entry{{Data: []byte("x")}}})
		s.expectSent("other messages pass", "AppResp index=13", "Prop entries=1")

		time.AfterFunc(tick/2, func() { <-s.machine })
		s.w.Expect(waited()).To(Equal(tick/2), "until the state machine has caught up")
	})
}
