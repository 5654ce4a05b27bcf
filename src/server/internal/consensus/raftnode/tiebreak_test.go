package raftnode

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

// distantGroup is a group whose messages arrive in order, after a delay.
type distantGroup struct {
	*group
	deaf      atomic.Uint64 // a member that can send but receives nothing
	oldLeader uint64
	followers []uint64 // in ID order
	tick      time.Duration
}

func newDistantGroup(t *testing.T, size, electionTicks int, delay time.Duration) *distantGroup {
	t.Helper()
	type packet struct {
		due      time.Time
		messages []*raftpb.Message
	}
	g := &distantGroup{}
	g.group = newAdaptedGroup(t, size, nil, func(c *Config) {
		g.tick, c.ElectionTicks = c.TickInterval, electionTicks
		deliver, link, drained := c.Send, make(chan packet, 1000), make(chan struct{})
		c.Send = func(m []*raftpb.Message) { link <- packet{time.Now().Add(delay), slices.Clone(m)} }
		t.Cleanup(func() { close(link); <-drained })
		go func() {
			defer close(drained)
			for p := range link {
				time.Sleep(time.Until(p.due))
				deliver(slices.DeleteFunc(p.messages, func(m *raftpb.Message) bool { return m.GetTo() == g.deaf.Load() }))
			}
		}()
	})
	time.Sleep(10*time.Second + g.tick/2)
	g.oldLeader = g.settled(t, 0)
	for id := uint64(1); id <= uint64(size); id++ {
		if id != g.oldLeader {
			g.followers = append(g.followers, id)
		}
	}
	return g
}

// crashLeader lets the i-th follower notice the crash after late[i] ticks. It expects a new leader in the very next term.
func (g *distantGroup) crashLeader(t *testing.T, late []int) {
	t.Helper()
	term := g.nodes[g.oldLeader].Term()
	g.cutOff(g.oldLeader)
	for i, id := range g.followers {
		report := time.AfterFunc(time.Duration(late[i])*g.tick, func() { g.nodes[id].ReportGone(g.oldLeader) })
		defer report.Stop()
	}
	time.Sleep(time.Duration(g.nodes[1].cfg.ElectionTicks-1) * g.tick) // too early for a second election
	var terms []uint64
	for _, id := range g.followers {
		if n := g.nodes[id]; n.Leader() == id {
			terms = append(terms, n.Term())
		}
	}
	NewWithT(t).Expect(terms).To(Equal([]uint64{term + 1}), "the terms of the leaders")
}

// Each follower counts the turns from the moment that it noticed the crash, so the turns of several can coincide.
func TestCoincidingTurnsDoNotSplitTheVote(t *testing.T) {
	for _, late := range [][]int{{0, 0}, {0, 1}, {1, 0}, {0, 3}, {3, 0}, {2, 1, 0}, {0, 0, 0, 0}, {1, 0, 0, 0}, {2, 1, 0, 0}, {3, 2, 1, 0}} {
		for _, delay := range []time.Duration{time.Millisecond, 7 * time.Millisecond, 11 * time.Millisecond} {
			t.Run(fmt.Sprint(late, delay), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { newDistantGroup(t, len(late)+1, 10, delay).crashLeader(t, late) })
			})
		}
	}
}

func TestLongerLogWinsTheTieBreak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		g := newDistantGroup(t, 3, 10, time.Millisecond)
		behind, ahead := g.followers[0], g.followers[1]
		g.deaf.Store(behind)
		w.Expect(g.nodes[g.oldLeader].Propose(Proposal{Data: []byte("last")})).To(Succeed())
		time.Sleep(g.tick)
		g.cutOff(g.oldLeader)
		g.deaf.Store(0)
		g.nodes[ahead].ReportGone(g.oldLeader)
		time.Sleep(g.tick)
		g.nodes[behind].ReportGone(g.oldLeader)
		time.Sleep(2 * g.tick)
		w.Expect(g.nodes[behind].Leader()).To(Equal(ahead))
	})
}

func TestRivalThatCannotWinDoesNotPreventTheElection(t *testing.T) {
	for _, electionTicks := range []int{5, 10, 12} {
		synctest.Test(t, func(t *testing.T) {
			g := newDistantGroup(t, 5, electionTicks, time.Millisecond)
			g.deaf.Store(g.followers[0])
			g.crashLeader(t, []int{0, 0, 0, 0})
		})
	}
}

// A member requests pre-votes during a slow sync, but grants them only afterwards, to itself and to its rival at once.
func TestSlowSyncDoesNotSplitTheVote(t *testing.T) {
	for i := range 2 {
		synctest.Test(t, func(t *testing.T) {
			g := newDistantGroup(t, 3, 10, time.Millisecond)
			slow := g.disks[g.followers[i]]
			slow.delay.Store(int64(8 * g.tick))
			NewWithT(t).Expect(g.nodes[g.oldLeader].Propose(Proposal{Data: []byte("last")})).To(Succeed())
			time.Sleep(g.tick)
			slow.delay.Store(0)
			g.crashLeader(t, []int{0, 0})
		})
	}
}

func TestPreVotesAreHeldOnlyForAHigherRival(t *testing.T) {
	type request struct{ from, term, index uint64 }
	for name, c := range map[string]struct {
		rivals []request
		ticks  int // from the deciding pre-vote to the election
	}{
		"an equal log and a higher ID":     {[]request{{3, 2, 10}}, 0},
		"a longer log in another election": {[]request{{3, 5, 15}}, 0},
		"a longer log, then a shorter one": {[]request{{3, 2, 15}, {2, 2, 5}}, 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newFollower(t)
			s.ReportGone(2)
			for _, r := range c.rivals {
				s.receive(raftpb.MsgPreVote, r.from, r.term, &raftpb.Message{Index: &r.index, LogTerm: new(uint64(1))})
			}
			s.sleep(4 * tick) // two turns, in each of which it grants itself a pre-vote
			s.receive(raftpb.MsgPreVoteResp, 3, 2, &raftpb.Message{})
			for range c.ticks {
				s.w.Expect(s.Term()).To(BeEquivalentTo(1), name)
				s.sleep(tick)
			}
			s.w.Expect(s.Term()).To(BeEquivalentTo(2), name)
			held := call(s.Node, func(c *core) int { return len(c.fastElection.tie.held) })
			s.w.Expect(held).To(BeNumerically("<=", 5), "one of its own for each turn, and that of member 3")
		})
	}
}

func TestRanksAreOrderedByLogAndThenByLowerID(t *testing.T) {
	ascending := []rank{{1, 9, 1}, {2, 5, 1}, {2, 6, 3}, {2, 6, 2}}
	for i, a := range ascending {
		for j, b := range ascending {
			NewWithT(t).Expect(a.above(b)).To(Equal(i > j), "%v above %v", a, b)
		}
	}
}
