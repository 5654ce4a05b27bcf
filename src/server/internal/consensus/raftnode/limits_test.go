package raftnode

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

const largeBytes = 100 << 10

// pausable is a state machine that applies nothing while paused is set.
type pausable struct {
	Machine
	paused *atomic.Bool
}

func (p pausable) Apply(entries []*raftpb.Entry) {
	for p.paused.Load() {
		time.Sleep(time.Millisecond)
	}
	p.Machine.Apply(entries)
}

// newLimitedGroup returns three nodes, their leader and one follower. paused stops the state machine of a node.
func newLimitedGroup(t *testing.T, limits Limits) (g *group, leader, follower uint64, paused *[4]atomic.Bool) {
	paused = new([4]atomic.Bool)
	g = newAdaptedGroup(t, 3, nil, func(c *Config) { c.Limits, c.Machine = limits, pausable{c.Machine, &paused[c.ID]} })
	t.Cleanup(func() {
		for i := range paused {
			paused[i].Store(false)
		}
	})
	leader = g.settled(t, 0)
	return g, leader, leader%3 + 1, paused
}

func TestFollowerBoundsWhatItHasNotApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		g, leader, follower, paused := newLimitedGroup(t, Limits{BacklogBytes: 5 * largeBytes})
		paused[follower].Store(true)
		for range 100 {
			w.Expect(g.nodes[leader].Propose(Proposal{Data: make([]byte, largeBytes)})).To(Succeed())
			synctest.Wait()
		}
		time.Sleep(time.Second)
		w.Expect(g.logs[leader].list()).To(HaveLen(100))
		w.Expect(g.nodes[follower].BacklogBytes()).To(BeNumerically("~", 10*largeBytes, largeBytes))
		w.Expect(g.nodes[follower].Leader()).To(Equal(leader))

		began := time.Now()
		time.AfterFunc(50*time.Millisecond, func() { paused[follower].Store(false) })
		g.nodes[follower].AwaitCapacity(t.Context())
		w.Expect(time.Since(began)).To(BeNumerically(">=", 50*time.Millisecond))
		w.Eventually(g.logs[follower].list, "10s").Should(HaveLen(100))
		w.Eventually(g.nodes[follower].BacklogBytes).Should(BeZero())
	})
}

// A new leader can commit the entries of an earlier term only with one more entry.
func TestUncommittedBacklogDoesNotBlockAppends(t *testing.T) {
	n := new(Node)
	var unapplied unappliedAppends
	appendFirst := func(bytes int) {
		n.backlog.loggedBytes.Add(unapplied.append([]*raftpb.Entry{{Index: new(uint64(1)), Data: make([]byte, bytes)}}))
	}
	appendFirst(100)
	if n.congested(10) {
		t.Error("congested by an entry that is not committed")
	}
	if n.commit.Store(1); !n.congested(10) {
		t.Error("not congested by a committed entry")
	}
	if appendFirst(5); n.BacklogBytes() != 5 {
		t.Errorf("%d bytes after the entry was overwritten", n.BacklogBytes())
	}
}

// client is an owner that waits until done is set.
type client struct{ taken, done atomic.Bool }

func (c *client) Gone() bool         { return c.done.Load() }
func (c *client) Taken(uint64, bool) { c.taken.Store(true) }

func TestLargeProposalsWaitForTheWindowAndSmallOnesDoNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		g, _, follower, _ := newLimitedGroup(t, Limits{WindowBytes: 2 * largeBytes})
		clients := make([]client, 4)
		for i, bytes := range []int{3 * largeBytes, largeBytes, 2 * largeBytes, 1} {
			w.Expect(g.nodes[follower].Propose(Proposal{Data: make([]byte, bytes), Owner: &clients[i]})).To(Succeed())
		}
		takenAfter := func(d time.Duration) (taken []bool) {
			time.Sleep(d)
			synctest.Wait()
			for i := range clients {
				taken = append(taken, clients[i].taken.Load())
			}
			return taken
		}
		w.Expect(takenAfter(10*time.Millisecond)).To(Equal([]bool{true, false, false, true}), "one of any size passes")
		clients[0].done.Store(true)
		w.Expect(takenAfter(10 * time.Millisecond)).To(Equal([]bool{true, true, false, true}))
		w.Expect(takenAfter(time.Second)).To(HaveEach(true), "a lost proposal does not keep its place")
	})
}

func TestLeadersOwnProposalsDoNotWaitForTheWindow(t *testing.T) {
	w := windows{limitBytes: 1}
	p := Proposal{Data: make([]byte, largeBytes), Owner: new(client)}
	w.add(p)
	own, urgent := p, p
	own.Term, urgent.Urgent = 1, true
	if fit, waiting := w.split([]Proposal{p, own, urgent}); len(fit) != 2 || len(waiting) != 1 {
		t.Errorf("%d fit and %d wait", len(fit), len(waiting))
	}
}

func TestLeaderBoundsForwardedProposals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		g, leader, follower, paused := newLimitedGroup(t, Limits{UncommittedBytes: 2 * largeBytes, ForwardedBytes: 3 * largeBytes})
		for round := 1; round <= 2; round++ {
			paused[leader].Store(true)
			for range 20 {
				w.Expect(g.nodes[follower].Propose(Proposal{Data: make([]byte, largeBytes)})).To(Succeed())
				synctest.Wait()
			}
			w.Expect(g.nodes[leader].Queues().ProposalBytes).To(Equal(3 * largeBytes))
			paused[leader].Store(false)
			time.Sleep(time.Second)
			w.Expect(g.logs[leader].list()).To(HaveLen(5 * round))
		}
	})
}
