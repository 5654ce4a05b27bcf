package member

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/internal/consensus/raftnode"
)

// settled is how long after its start a cluster has measured its links, and every member could take over.
const settled = 10 * time.Second

// loseTenth makes a tenth of the writes to or from the members that lossy accepts take as long as a retransmission.
func (c *trio) loseTenth(lossy func(i int) bool) {
	c.network.DelayFunc(func(from, to string) time.Duration {
		for i, p := range c.ports {
			if (p.address == from || p.address == to) && lossy(i) && rand.N(10) == 0 {
				return 200 * time.Millisecond
			}
		}
		return latency
	})
}

// writeSteadily puts a key through member i twenty times a second, and returns the number of puts that have failed so far.
func (c *trio) writeSteadily(t *testing.T, i int) (failed func() int64) {
	var count atomic.Int64
	repeat(t, func(int) {
		if c.members[i].tryPut(t, "key", 5*time.Second) == 0 {
			count.Add(1)
		}
		time.Sleep(50 * time.Millisecond)
	})
	return count.Load
}

func (c *trio) handovers(reason raftnode.Reason) (sum uint64) {
	for _, m := range c.members {
		sum += m.Meter.Node.Handovers(reason)
	}
	return sum
}

func settledTrio(t *testing.T, adapt func(*config.Config)) (c *trio, leader int) {
	c = newTrio(t, adapt)
	c.start(t, 0, 1, 2)
	time.Sleep(settled)
	return c, c.awaitLeader(t)
}

func TestLateLeaderHandsOver(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c, old := settledTrio(t, nil)
		failed := c.writeSteadily(t, (old+1)%3)
		c.loseTenth(func(i int) bool { return i == old })
		w.Eventually(c.leader, soon).ShouldNot(BeElementOf(old, -1))
		time.Sleep(time.Minute)
		w.Expect(c.handovers(raftnode.Late)).To(BeEquivalentTo(1))
		w.Expect(failed()).To(BeZero())
		ailing := c.members[c.leader()].Handover.Ailing
		w.Expect(ailing()).To(Equal(map[uint64]raftnode.Reason{c.members[old].ID: raftnode.Late}))

		c.network.Delay(latency)
		w.Eventually(ailing, time.Minute).Should(BeEmpty())
	})
}

// streamsSurvive is how long a member may lack a leader before it cancels the streams that require one.
const streamsSurvive = 3 * time.Second

// watchLeaders fails the test if one of the members lacks a leader for so long that its clients' streams would end.
func (c *trio) watchLeaders(t *testing.T, ids ...int) {
	for _, i := range ids {
		m := c.members[i]
		repeat(t, func(int) {
			if since, _ := m.LeaderTracker.Leaderless(); !since.IsZero() && time.Since(since) >= streamsSurvive {
				t.Errorf("m%d has had no leader for %v", i, time.Since(since))
				time.Sleep(soon)
			}
			time.Sleep(100 * time.Millisecond)
		})
	}
}

// breakLink cuts the link between the leader and a follower, and waits until the third member leads.
func breakLink(t *testing.T, after time.Duration) (c *trio, old, cutOff, third int) {
	c, old = settledTrio(t, nil)
	cutOff, third = (old+1)%3, (old+2)%3
	c.watchLeaders(t, old, cutOff)
	time.Sleep(after)
	c.network.Cut(c.ports[old].address, c.ports[cutOff].address)
	t.Cleanup(c.heal)
	NewWithT(t).Eventually(c.leader, 3200*time.Millisecond).Should(Equal(third))
	return c, old, cutOff, third
}

func TestLeaderWithABrokenLinkHandsOverToTheThirdMember(t *testing.T) {
	for phase := range 5 { // of the rounds and reports
		runSimulated(t, fmt.Sprint(phase), func(t *testing.T) {
			w := NewWithT(t)
			c, _, cutOff, _ := breakLink(t, time.Duration(phase)*210*time.Millisecond)
			w.Expect(c.members[cutOff].tryPut(t, "key", time.Second)).NotTo(BeZero())
			time.Sleep(soon)
			w.Expect(c.handovers(raftnode.BrokenLink)).To(BeEquivalentTo(1))
		})
	}
}

func TestMemberBetweenTheEndsOfABrokenLinkLeadsAgainAfterItsRestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, _, _, third := breakLink(t, 0)
		for range 5 {
			time.Sleep(settled)
			c.stop(third)
			time.Sleep(500 * time.Millisecond)
			c.start(t, third)
			NewWithT(t).Expect(c.awaitLeader(t)).To(Equal(third))
		}
	})
}

func TestMoveToAnEndOfABrokenLinkIsUndoneAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, _, cutOff, third := breakLink(t, 0)
		time.Sleep(settled)
		noError(t, c.members[third].Leadership.Move(t.Context(), c.members[cutOff].ID))
		NewWithT(t).Eventually(c.leader, streamsSurvive).Should(Equal(third))
	})
}

func TestEndOfABrokenLinkLeadsIfTheThirdMemberCannot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, old := settledTrio(t, nil)
		cutOff, third := (old+1)%3, (old+2)%3
		c.network.Cut(c.ports[old].address, c.ports[cutOff].address)
		t.Cleanup(c.heal)
		time.Sleep(2 * settled)
		c.stop(third)
		c.cfgs[third].Features = config.Features{config.FeatureLeaderHandover: false} // so that nothing resets the next line
		c.launch(t, third)
		c.members[third].Node.SetDeferring(true)
		NewWithT(t).Eventually(c.members[third].Node.Leader, 8*time.Second).Should(BeElementOf(c.members[old].ID, c.members[cutOff].ID))
	})
}

func TestLeaderStays(t *testing.T) {
	gateOff := func(cfg *config.Config) { cfg.Features = config.Features{config.FeatureLeaderHandover: false} }
	for name, test := range map[string]struct {
		adapt func(*config.Config)
		fault func(c *trio, leader int)
	}{
		"all members lose packets": {fault: func(c *trio, _ int) { c.loseTenth(func(int) bool { return true }) }},
		"a follower loses packets": {fault: func(c *trio, leader int) { c.loseTenth(func(i int) bool { return i == (leader+1)%3 }) }},
		"a follower is isolated":   {fault: func(c *trio, leader int) { c.eachLink((leader+2)%3, c.network.Cut) }},
		"a follower exits":         {fault: func(c *trio, leader int) { c.stop((leader + 2) % 3) }},
		"all links get longer":     {fault: func(c *trio, _ int) { c.network.Delay(40 * time.Millisecond) }},
		"the gate is off":          {adapt: gateOff, fault: func(c *trio, leader int) { c.loseTenth(func(i int) bool { return i == leader }) }},
	} {
		runSimulated(t, name, func(t *testing.T) {
			c, leader := settledTrio(t, test.adapt)
			c.writeSteadily(t, (leader+1)%3)
			term := c.members[leader].Node.Term()
			test.fault(c, leader)
			time.Sleep(time.Minute)
			NewWithT(t).Expect(c.members[leader].Node.Term()).To(Equal(term))
			c.heal()
		})
	}
}

// healLater ends a follower's isolation. As with TCP's backoff, the link to the leader may need longer, if the outage was long.
func (c *trio) healLater(leader, follower int, outage time.Duration) {
	c.network.Heal(c.ports[follower].address, c.ports[3-leader-follower].address)
	time.Sleep(min(outage/2, 3*time.Second))
	c.heal()
}

// The members' rounds and reports have different phases, so the others notice the loss at different times.
func TestLeaderStaysWheneverAFollowerVanishes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newTrio(t, nil)
		for i := range c.members {
			c.launch(t, i)
			time.Sleep(330 * time.Millisecond)
		}
		time.Sleep(settled)
		leader := c.awaitLeader(t)
		term := c.members[leader].Node.Term()
		for attempt := range 20 {
			follower, outage := (leader+1+attempt%2)%3, time.Duration(attempt+1)*400*time.Millisecond
			c.eachLink(follower, c.network.Cut)
			time.Sleep(outage)
			c.healLater(leader, follower, outage)
			time.Sleep(settled + 70*time.Millisecond)
		}
		NewWithT(t).Expect(c.members[leader].Node.Term()).To(Equal(term))
	})
}

func TestLeaderThatIsLateBecauseItSendsMuchStays(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, leader := settledTrio(t, nil)
		m := c.members[leader]
		term := m.Node.Term()
		c.writeSteadily(t, (leader+1)%3)
		repeat(t, func(int) {
			m.Meter.Peers.Sent(c.members[(leader+1)%3].ID, 1<<20)
			time.Sleep(100 * time.Millisecond)
		})
		c.loseTenth(func(i int) bool { return i == leader })
		NewWithT(t).Consistently(m.Node.Term, soon, time.Second).Should(Equal(term))
	})
}

func TestSaturatedLeaderStaysUntilItIsLateWithoutThatExcuse(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), newTrio(t, nil)
		var saturated atomic.Bool
		load := func() leadership.Load { return leadership.Load{MilliCPU: 2000, CPUs: 2, Queues: saturated.Load()} }
		for i, cfg := range c.cfgs {
			c.attach(i, startWith(t, Options{Config: cfg, Load: load}))
		}
		time.Sleep(settled)
		old := c.awaitLeader(t)
		c.writeSteadily(t, (old+1)%3)
		saturated.Store(true)
		c.loseTenth(func(i int) bool { return i == old })
		w.Consistently(c.leader, soon).Should(Equal(old))
		saturated.Store(false)
		w.Eventually(c.leader, soon).ShouldNot(BeElementOf(old, -1))
	})
}

func TestFaultThatFollowsTheLeaderCausesThreeMovesInAPeriod(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c, _ := settledTrio(t, nil)
		c.loseTenth(func(i int) bool { return c.members[i].leads() })
		repeat(t, func(n int) {
			c.members[n%3].tryPut(t, "key", 5*time.Second)
			time.Sleep(500 * time.Millisecond)
		})
		moves := func() uint64 { return c.handovers(raftnode.Late) }
		time.Sleep(15 * time.Minute)
		w.Expect(moves()).To(BeEquivalentTo(3))
		w.Eventually(moves, 5*time.Minute, time.Second).Should(BeNumerically(">", 3))
	})
}

func TestHealthyClusterProbesSlowly(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, leader := settledTrio(t, nil)
		c.writeSteadily(t, (leader+1)%3)
		time.Sleep(time.Minute - settled)
		for _, m := range c.members {
			m.Meter.Peers.Each(func(id uint64, l *peer.Link) {
				NewWithT(t).Expect(l.RoundTrip.Snapshot().Count).To(BeNumerically("<=", 15), "probes of %x", id)
			})
		}
	})
}

func TestLastingSlowRequestsDoNotDelayAHandover(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, old := settledTrio(t, nil)
		c.writeSteadily(t, (old+1)%3)
		repeat(t, func(int) {
			for _, m := range c.members {
				m.Meter.Node.SlowestCommit.Observe(50 * time.Millisecond) // as with slow disks
			}
			time.Sleep(time.Second)
		})
		time.Sleep(2 * time.Minute)
		c.network.DelayFunc(func(from, to string) time.Duration {
			if from == c.ports[old].address || to == c.ports[old].address {
				return 15 * time.Millisecond
			}
			return latency
		})
		NewWithT(t).Eventually(c.leader, 8*time.Second).ShouldNot(BeElementOf(old, -1))
	})
}
