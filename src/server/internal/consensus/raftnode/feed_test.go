package raftnode

import (
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"quoin.dev/pkg/rare"
)

// fedBytes is the size of an entry of which one fills a message, and two fill the window of newFeedingLeader.
const fedBytes = maxMessageBytes * 6 / 10

// newFeedingLeader returns a leader that has committed index 15. Member 2 has acknowledged 11, and raft has sent it 12 and 13.
func newFeedingLeader(t *testing.T) *scripted {
	t.Helper()
	s := newEstablishedLeader(t, withLimits(Limits{InflightBytes: maxMessageBytes}))
	for range 4 {
		s.commitEntry(fedBytes)
	}
	s.forget()
	return s
}

// commitEntry commits an entry with the acknowledgement of member 3.
func (s *scripted) commitEntry(bytes int) {
	s.submit(Proposal{Data: make([]byte, bytes)})
	s.acknowledge(3, s.Commit()+1)
}

// receipt passes a heartbeat response of member 2. It has no receipt if index is 0.
func (s *scripted) receipt(index uint64) {
	s.receive(raftpb.MsgHeartbeatResp, 2, 2, &raftpb.Message{Commit: &index})
}

// rejection is like receipt, for a rejection of the append that follows index 13.
func (s *scripted) rejection(index uint64) {
	s.receive(raftpb.MsgAppResp, 2, 2, &raftpb.Message{Index: new(uint64(13)), Reject: new(true), Commit: &index})
}

func (s *scripted) feedCount() int {
	return call(s.Node, func(c *core) int { return len(c.feeds) })
}

func (s *scripted) compact(index uint64) {
	s.w.Expect(s.cfg.Storage.CreateSnapshot(index, &raftpb.ConfState{Voters: []uint64{1, 2, 3}}, nil)).Error().NotTo(HaveOccurred())
	s.w.Expect(s.cfg.Storage.Compact(index)).To(Succeed())
}

func TestFeedSendsEachEntryOnceAndEndsWhenRaftCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFeedingLeader(t)
		s.receipt(12)
		s.expectSent("entry 13 is in flight, so one more fits", "App index=13 commit=15", "App index=13 entries=1 commit=15")
		s.receipt(13)
		s.expectSent("a receipt frees the window", "App index=14 entries=1 commit=15")
		s.commitEntry(fedBytes)
		s.expectSent("the window is full")
		s.receipt(0)
		s.receipt(13)
		s.expectSent("an empty append replaces each of raft's", "App index=15 commit=16", "App index=15 commit=16")
		s.acknowledge(2, 14)
		s.expectSent("an acknowledgement frees the window", "App index=15 entries=1 commit=16")
		s.acknowledge(2, 16)

		s.submit(Proposal{Data: []byte("x")})
		s.expectSent("raft has reached the feed", "App index=16 entries=1 commit=16")
		s.w.Expect(s.feedCount()).To(Equal(1), "the last heartbeat response had a receipt")
		s.receipt(0)
		s.forget()
		s.submit(Proposal{Data: []byte("x")})
		s.expectSent("raft takes over", "App index=17 entries=1 commit=16")
		s.w.Expect(s.feedCount()).To(BeZero())
	})
}

func TestFeedGoesBackOnceForTheAppendsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, before := newFeedingLeader(t), rare.Counts()
		again := []string{"App index=12 entries=1 commit=15", "App index=13 entries=1 commit=15"}
		s.rejection(12)
		s.expectSent("raft probes, and the feed starts", append([]string{"App index=11 entries=1 commit=15"}, again...)...)
		for range restartTicks {
			s.rejection(12)
			s.expectSent("the rejection concerns an earlier append")
			s.sleep(tick)
		}
		s.rejection(12)
		s.expectSent("the feed's appends were lost too", again...)
		s.acknowledge(2, 15)
		s.expectSent("acknowledged entries are skipped", "App index=15 commit=15")
		for state, want := range map[string]uint64{
			"raftnode: a follower was fed entries that raft did not send": 4, "raftnode: a feed went back after a rejection": 1,
		} {
			s.w.Expect(rare.Counts()[state]-before[state]).To(Equal(want), state)
		}
	})
}

func TestFeedPositionFollowsTheReceiptsUntilTheFollowerIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFeedingLeader(t)
		s.w.Expect(s.FeedPositions()).To(BeEmpty())
		for _, index := range []uint64{12, 13} {
			s.receipt(index)
			s.w.Expect(s.FeedPositions()).To(Equal([]uint64{index}), "the appends in flight do not count")
		}
		for range s.cfg.ElectionTicks {
			s.w.Expect(s.FeedPositions()).To(HaveLen(1))
			s.receive(raftpb.MsgHeartbeatResp, 3, 2, &raftpb.Message{})
			s.sleep(tick)
		}
		s.w.Expect(s.feedCount()).To(Equal(1))
		s.w.Expect(s.FeedPositions()).To(BeEmpty())
	})
}

func TestWhatStartsAndEndsAFeed(t *testing.T) {
	receipt := func() *raftpb.Message { return &raftpb.Message{Commit: new(uint64(12))} }
	for name, c := range map[string]struct {
		event func(*scripted)
		feeds int
	}{
		"a receipt of another follower": {func(s *scripted) { s.receive(raftpb.MsgHeartbeatResp, 3, 2, receipt()) }, 2},
		"a receipt of an earlier term":  {func(s *scripted) { s.receive(raftpb.MsgHeartbeatResp, 3, 1, receipt()) }, 1},
		"a receipt of a foreign member": {func(s *scripted) { s.receive(raftpb.MsgHeartbeatResp, 9, 2, receipt()) }, 1},
		"a late vote":                   {func(s *scripted) { s.receive(raftpb.MsgVoteResp, 2, 2, &raftpb.Message{Reject: new(true)}) }, 1},
		"a rejection without a receipt": {func(s *scripted) { s.rejection(0) }, 0},
		"a new leader":                  {func(s *scripted) { s.receive(raftpb.MsgHeartbeat, 3, 3, &raftpb.Message{}) }, 0},
		"the removal of the follower": {func(s *scripted) {
			s.ApplyConfChange(&raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(uint64(2))})
		}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newFeedingLeader(t)
			s.receipt(12)
			c.event(s)
			s.w.Expect(s.feedCount()).To(Equal(c.feeds), name)
		})
	}
}

func TestFeedReplacesASnapshotIfTheLogHasItsEntries(t *testing.T) {
	for name, c := range map[string]struct {
		compacted, receipt uint64
		want               []string
		state              tracker.StateType
	}{
		"the receipt is in the log": {14, 15, []string{"App index=15 entries=1 commit=16"}, tracker.StateProbe},
		"the receipt is before it":  {14, 13, []string{"Snap"}, tracker.StateSnapshot},
		"the rest is in flight": {13, 12, []string{
			"App index=13 commit=16", "App index=13 entries=1 commit=16", "App index=14 entries=2 commit=16",
		}, tracker.StateReplicate},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newFeedingLeader(t)
			s.commitEntry(1)
			s.compact(c.compacted)
			s.receipt(c.receipt)
			s.expectSent(name, c.want...)
			s.w.Expect(s.Status().Progress[2].State).To(Equal(c.state), name)
		})
	}
}

func TestFeedThatFallsBehindTheLogYieldsToASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFeedingLeader(t)
		s.receipt(12)
		s.forget()
		s.compact(15)
		s.receipt(14)
		s.expectSent("the feed ends")
		s.receipt(14)
		s.expectSent("raft retries", "Snap")
	})
}
