package raftnode

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

// TestSilentLeaderIsReplacedAfterOneTimeout also checks that a proposal made during the silence reaches the next leader.
func TestSilentLeaderIsReplacedAfterOneTimeout(t *testing.T) {
	// All members of a group tick at the same instant, so raft's own random timer splits the vote in some of the trials.
	const trials, wantInTime = 200, 130
	inTime := 0
	for range trials {
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t, 3, nil)
			silent := g.settled(t, 0)
			follower := g.nodes[silent%3+1]
			tick := follower.cfg.TickInterval
			time.Sleep(2 * tick)
			synctest.Wait()
			g.cutOff(silent)
			began := time.Now()

			time.Sleep((suspectTicks + 1) * tick)
			if err := follower.Propose(Proposal{Data: []byte("held")}); err != nil {
				t.Fatal(err)
			}
			leader := g.settled(t, silent)
			switch took := time.Since(began); {
			case took < follower.electionTimeout()-2*tick:
				t.Errorf("the leader was replaced after only %v", took)
			case took <= follower.electionTimeout()+tick+tick/2:
				inTime++
			}
			time.Sleep(2 * tick)
			if got := g.logs[leader].list(); !slices.Equal(got, []string{"held"}) {
				t.Errorf("the new leader applied %q", got)
			}
		})
	}
	if inTime < wantInTime {
		t.Errorf("%d of %d elections ended one tick after the election timeout, want %d", inTime, trials, wantInTime)
	}
}

func TestShortSilenceDeposesNobodyAndLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 3, nil)
		leader := g.settled(t, 0)
		follower := g.nodes[leader%3+1]
		tick, term := follower.cfg.TickInterval, follower.Term()
		for range 5 {
			g.cutOff(leader)
			time.Sleep((suspectTicks + 1) * tick)
			if err := follower.Propose(Proposal{Data: []byte("held")}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * tick)
			g.mu.Lock()
			clear(g.cut)
			g.mu.Unlock()
			time.Sleep(2 * tick)
		}
		if got := g.logs[leader].list(); len(got) != 5 || follower.Term() != term {
			t.Errorf("applied %q; the term went from %d to %d", got, term, follower.Term())
		}
	})
}

func TestProposalsAreHeldWhileTheLeaderIsSuspected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		s.sleep((suspectTicks - 1) * tick)
		s.submit(Proposal{})
		s.expectSent("the silence is short", "Prop entries=1")
		s.sleep(tick)
		s.receive(raftpb.MsgHeartbeatResp, 2, 1, &raftpb.Message{})
		s.submit(Proposal{})
		s.expectSent("only a message that resets the election timer ends the silence")
		s.heartbeat(10)
		s.expectSent("the leader is back", "HeartbeatResp", "Prop entries=1")
	})
}

func TestLeaderIsForgottenAfterExactlyOneTimeoutOfSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		for range 3 { // raft's own timeout is random
			s.heartbeat(10)
			s.sleep(9 * tick)
			s.w.Expect(s.Leader()).To(BeEquivalentTo(2))
			s.sleep(tick)
			s.w.Expect(s.Leader()).To(BeZero())
		}
	})
}
