package raftnode

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

func TestNodePublishesItsInitialState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted(t)
		s.w.Expect([]uint64{s.Applied(), s.Commit(), s.StoredCommit(), s.Synced()}).To(HaveEach(uint64(bareIndex)))
		s.w.Expect(s.Term()).To(BeEquivalentTo(1))
		s.config.Bootstrap = []raft.Peer{{ID: 1}}
		s.w.Expect(New(s.config)).Error().To(MatchError(HavePrefix("raftnode: bootstrap: ")), "the member has a log already")
	})
}

func TestLeaderChangesAreReportedAndCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		s.replicate(10, 11, 1)
		s.ReportGone(2)
		s.receive(raftpb.MsgVote, 3, 2, &raftpb.Message{Index: new(uint64(11)), LogTerm: new(uint64(1))})
		s.receive(raftpb.MsgHeartbeat, 3, 2, &raftpb.Message{})
		s.w.Expect(s.leaders.take()).To(Equal([][2]uint64{{0, 1}, {2, 1}, {0, 1}, {0, 2}, {3, 2}}))
		s.w.Expect(s.Meter().LeaderChanges.Load()).To(BeEquivalentTo(2))
	})
}

func TestOnlyALeaderCountsLateTicks(t *testing.T) {
	for want, start := range []func(*testing.T, ...func(*scripted)) *scripted{newFollower, newLeader} {
		synctest.Test(t, func(t *testing.T) {
			s := start(t)
			for _, busy := range []time.Duration{2*tick - 1, 2 * tick} {
				s.sleep(tick)
				s.inCore(func(*core) { time.Sleep(busy) })
				s.sleep(2*tick - busy)
			}
			s.sleep(2 * tick)
			s.w.Expect(s.Meter().LateTicks.Load()).To(BeEquivalentTo(want))
		})
	}
}

func TestOnlyIgnoredMessagesAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newEstablishedLeader(t)
		s.w.Expect(s.logged("raft ignored a message")).To(BeZero())
		s.acknowledge(9, 11)
		s.w.Expect(s.logged("raft ignored a message")).To(Equal(1))
	})
}

// polled is an owner that counts how often it is asked.
type polled struct {
	client
	polls atomic.Int64
}

func (p *polled) Gone() bool {
	p.polls.Add(1)
	return p.client.Gone()
}

func TestHeldProposalsAreRetriedAtATickOrALeaderChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, first := newScripted(t), new(polled)
		s.submit(Proposal{Data: []byte("a"), Owner: first})
		s.submit(Proposal{Data: []byte("bb")})
		s.submit(Proposal{Data: []byte("ccc")})
		s.w.Expect(first.polls.Load()).To(BeEquivalentTo(1), "further proposals cause no retry")
		s.w.Expect(s.Queues()).To(Equal(Queues{Proposals: 3, ProposalBytes: 6}))

		first.done.Store(true)
		s.sleep(tick)
		s.w.Expect(s.Queues()).To(Equal(Queues{Proposals: 2, ProposalBytes: 5}), "a withdrawn proposal frees its capacity")

		s.heartbeat(10)
		s.Status()
		sent := s.sent.take()
		s.w.Expect(describe(sent[len(sent)-1])).To(Equal("Prop entries=2"))
		s.w.Expect(sent[len(sent)-1].Entries[0].Type).To(BeNil(), "the default type takes no space in the log")
		s.w.Expect(s.Queues()).To(BeZero())
	})
}

func TestMessageHoldsProposalsUpToItsLimitOrOneChange(t *testing.T) {
	write, change := Proposal{Data: make([]byte, 5)}, Proposal{Type: raftpb.EntryConfChange}
	for name, c := range map[string]struct {
		proposals   []Proposal
		limit, want int
	}{
		"all fit":             {[]Proposal{write, write, write}, 15, 3},
		"one byte too many":   {[]Proposal{write, write, write}, 14, 2},
		"the first too large": {[]Proposal{write, write}, 1, 1},
		"a change follows":    {[]Proposal{write, write, change}, 100, 2},
		"a change leads":      {[]Proposal{change, write}, 100, 1},
	} {
		NewWithT(t).Expect(prefixWithin(c.proposals, c.limit)).To(Equal(c.want), name)
	}
}

func TestStorageKeepsTheLastHardState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		s.replicate(10, 11, 1)
		s.replicate(11, 11, 1)
		state, _, err := s.cfg.Storage.InitialState()
		s.w.Expect(state.GetCommit(), err).To(BeEquivalentTo(11))
	})
}

func TestSnapshotThatStorageRejectsIsFatal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t, func(s *scripted) { s.config.Log = storageWith(s.w, 1, 2, 3) })
		s.w.Expect(s.cfg.Storage.ApplySnapshot(snapshotWith(30, 1, 2, 3))).To(Succeed())
		s.receiveSnapshot(20)
		s.w.Expect(s.fatal.take()).To(HaveExactElements(MatchError(raft.ErrSnapOutOfDate)))
		s.w.Expect(s.calls.take()).To(BeEmpty())
	})
}

func TestRaftReadsEntriesThatOnlyTheLogHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted(t, withChangeInTheLog(11), func(s *scripted) {
			s.config.Log, s.config.Storage = s.config.Storage, storageWith(s.w, 1, 2, 3)
		})
		s.machine.open()
		s.sleep(tick)
		s.w.Expect(s.calls.take()).To(HaveExactElements("apply to 11"))
	})
}

func TestRepeatedTransferStartsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := newEstablishedLeader(t), newFollower(t)
		for range 2 {
			leader.TransferLeader(2)
			leader.expectSent("the target may have ignored an earlier request", "TimeoutNow")
			follower.TransferLeader(3)
			follower.expectSent("a follower forwards the request", "TransferLeader")
		}
	})
}

func TestSnapshotIsSentAgainOnlyIfItFailed(t *testing.T) {
	for ok, next := range map[bool]string{true: "App index=10 entries=1 commit=10", false: "Snap"} {
		synctest.Test(t, func(t *testing.T) {
			s := newLeader(t)
			s.receive(raftpb.MsgAppResp, 2, 2, &raftpb.Message{Index: new(uint64(10)), Reject: new(true)})
			s.expectSent("the follower's log is empty", "Snap")
			s.ReportSnapshot(2, ok)
			s.receive(raftpb.MsgHeartbeatResp, 2, 2, &raftpb.Message{})
			s.expectSent("after the report", next)
		})
	}
}
