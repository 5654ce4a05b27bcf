package member

import (
	"os"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

// supervise returns whether the member has reported that it has started.
func supervise(t *testing.T, m *Member) func() bool {
	var reported atomic.Bool
	go m.Readiness.Supervise(t.Context(), func(started bool, _ string) { reported.CompareAndSwap(false, started) })
	return reported.Load
}

func supervisedTrio(t *testing.T) *trio {
	c := newTrio(t, nil)
	c.start(t, 0, 1, 2)
	NewWithT(t).Eventually(supervise(t, c.members[0]), soon).Should(BeTrue())
	time.Sleep(never) // the members exchange their lineage
	return c
}

// Fault 181.
func TestMemberThatCannotRejoinHasNotStarted(t *testing.T) {
	for name, fault := range map[string]func(*testing.T, *trio){
		"firewall": func(_ *testing.T, c *trio) { c.isolate(0) },
		"firewall that rejects everything": func(_ *testing.T, c *trio) {
			for _, p := range c.ports {
				_ = p.listener.Close() // it cannot fail
			}
			c.resetConnections(0)
		},
		"wrong cluster": func(t *testing.T, c *trio) {
			c.cfgs[0].DataDir, c.cfgs[0].Cluster.InitialClusterToken = t.TempDir(), "other"
		},
		"emptied, with a peer down": func(t *testing.T, c *trio) {
			c.stop(1)
			noError(t, os.RemoveAll(c.cfgs[0].MemberDir()))
		},
	} {
		runSimulated(t, name, func(t *testing.T) {
			c := supervisedTrio(t)
			c.stop(0)
			fault(t, c)
			c.launch(t, 0)
			NewWithT(t).Consistently(supervise(t, c.members[0]), 3*never).Should(BeFalse())
		})
	}
}

func TestFirstMemberStartsWhileOnlyItsPeersRefuseConnections(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := supervisedTrio(t)
		c.stopAll()
		for _, p := range c.ports[1:] {
			_ = p.listener.Close() // it cannot fail
		}
		c.resetConnections(0) // a last request of a stopped peer would count as contact
		time.Sleep(time.Minute)
		c.launch(t, 0)
		NewWithT(t).Eventually(supervise(t, c.members[0]), soon).Should(BeTrue(), func() string {
			_, reason := c.members[0].Readiness.TooFewRun(t.Context())
			return reason
		})
	})
}

func TestMembersStartInTurnWhileOtherMachinesAreOff(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := supervisedTrio(t)
		c.stopAll()
		c.isolate(0)
		time.Sleep(time.Hour)
		for i := range c.members {
			c.launch(t, i)
			NewWithT(t).Eventually(supervise(t, c.members[i]), soon).Should(BeTrue())
			c.heal()
		}
	})
}

// Fault 254. A member joins through the connections that it dials itself, but two such members cannot reach each other.
func TestRestartedMemberThatNoPeerReachesHasNotStarted(t *testing.T) {
	for name, pause := range map[string]time.Duration{"rolling restart": 0, "later start": time.Hour} {
		runSimulated(t, name, func(t *testing.T) {
			w, c := NewWithT(t), supervisedTrio(t)
			c.stopAll()
			time.Sleep(pause)
			c.launch(t, 0)
			handler := c.ports[0].handler.Swap(nil)
			c.start(t, 1, 2)
			started := supervise(t, c.members[0])
			w.Eventually(c.members[0].Readiness.InCluster, soon).Should(BeTrue())
			if pause == 0 {
				w.Consistently(started, 3*never).Should(BeFalse())
				w.Expect(c.members[0].Readiness.LeavesQuorum()).To(BeFalse(), "a failed start must not prolong the rolling restart")
				c.ports[0].handler.Store(handler)
			}
			w.Eventually(started, soon).Should(BeTrue())
		})
	}
}
