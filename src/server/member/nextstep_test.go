package member

import (
	"context"
	"fmt"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/cluster/reconfig"
	"quoin.dev/server/internal/consensus/leadership"
)

// These tests take an operator's next step while one member's disk is frozen.

// third returns the member that is neither of the given ones.
func (c *trio) third(a, b *Member) *Member { return c.members[3-c.indexOf(a)-c.indexOf(b)] }

// awaitKnownStall writes an entry, and waits until the observers know that the frozen member cannot store it.
func awaitKnownStall(t *testing.T, frozen *Member, observers ...*Member) {
	t.Helper()
	observers[0].put(t, "k", "v")
	for _, m := range observers {
		NewWithT(t).Eventually(func() bool { return m.Topology.Stalled(frozen.ID) }, 5*time.Second).Should(BeTrue())
	}
}

// longestPause runs step beside a client that writes through m, and returns the longest time without a successful write.
func longestPause(t *testing.T, m *Member, step func()) (longest time.Duration) {
	last := time.Now()
	stop := repeat(t, func(int) {
		time.Sleep(20 * time.Millisecond) // step finds the cluster idle
		if m.tryPut(t, "k", 500*time.Millisecond) > 0 {
			longest, last = max(longest, time.Since(last)), time.Now()
		}
	})
	step()
	time.Sleep(never)
	stop()
	return max(longest, time.Since(last))
}

func TestAwaitDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), newFreezer(t, 0, nil)
		leader, frozen := c.leaderAndFollower(t)
		thaw := c.freeze(t, frozen)
		frozen.put(t, "k", "v")
		prompt, cancel := context.WithTimeout(t.Context(), promptly)
		defer cancel()
		w.Expect(leader.Monitor.AwaitDisk(prompt, leader.Store.Applied.Load())).To(Succeed())
		w.Expect(frozen.Monitor.AwaitDisk(prompt, frozen.Store.Applied.Load())).To(MatchError(context.DeadlineExceeded))
		w.Expect(frozen.Monitor.AwaitDisk(t.Context(), frozen.Store.Applied.Load())).To(MatchError(errs.ErrTimeout))
		time.AfterFunc(time.Second, thaw)
		w.Expect(frozen.Monitor.AwaitDisk(t.Context(), frozen.Store.Applied.Load())).To(Succeed())
	})
}

func TestMoveLeaderToAFrozenMember(t *testing.T) {
	t.Parallel()
	for _, throughFollower := range []bool{false, true} {
		runSimulated(t, fmt.Sprint("through a follower: ", throughFollower), func(t *testing.T) {
			w, c := NewWithT(t), newFreezer(t, 0, nil)
			leader, frozen := c.leaderAndFollower(t)
			asked, term := leader, leader.Node.Term()
			if throughFollower {
				asked = c.third(leader, frozen)
			}
			thaw := c.freeze(t, frozen)
			move := func(want error) func() {
				return func() { w.Expect(asked.Leadership.RequestMove(t.Context(), frozen.ID)).To(MatchError(want)) }
			}
			w.Expect(longestPause(t, leader, move(leadership.ErrTransferTimeout))).To(BeNumerically("<", leader.Config.Raft.ElectionTimeout*12/10))
			w.Expect(longestPause(t, leader, move(leadership.ErrBadTransferee))).To(BeNumerically("<", 100*time.Millisecond), "the stall is known by now")
			w.Expect(leader.Node.Term()).To(Equal(term))
			thaw()
			w.Eventually(func() error { return asked.Leadership.RequestMove(t.Context(), frozen.ID) }, soon).Should(Succeed())
		})
	}
}

func TestMoveLeaderToAMemberThatIgnoresIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), newFreezer(t, 0, nil)
		leader, target := c.leaderAndFollower(t)
		leader.Leadership.Append = func(context.Context) error { c.isolate(c.indexOf(target)); return nil } // with the whole log
		pause := longestPause(t, leader, func() {
			w.Expect(leader.Leadership.Move(t.Context(), target.ID)).To(MatchError(leadership.ErrTransferTimeout))
		})
		w.Expect(pause).To(BeNumerically("<", leader.Config.Raft.ElectionTimeout*12/10))
	})
}

func TestMoveLeaderToADistantMemberUnderLoad(t *testing.T) {
	t.Parallel()
	for _, roundTrip := range []time.Duration{600 * time.Millisecond, 760 * time.Millisecond} {
		runSimulated(t, roundTrip.String(), func(t *testing.T) {
			w, c := NewWithT(t), newFreezer(t, 0, nil)
			leader, target := c.leaderAndFollower(t)
			term := leader.Node.Term()
			c.network.Delay(roundTrip / 2)
			defer repeat(t, func(int) { leader.tryPut(t, "k", 50*time.Millisecond) })()
			time.Sleep(never)
			w.Expect(leader.Leadership.Move(t.Context(), target.ID)).To(Succeed())
			w.Expect(leader.Node.Term()).To(Equal(term + 1))
		})
	}
}

func TestFrozenMemberDoesNotCountInAMembershipChange(t *testing.T) {
	t.Parallel()
	for name, choose := range map[string]func(t *testing.T, c *freezer) (frozen *Member){
		"follower": func(t *testing.T, c *freezer) *Member {
			_, follower := c.leaderAndFollower(t)
			c.freeze(t, follower)
			return follower
		},
		"leader": func(t *testing.T, c *freezer) *Member {
			leader, _ := c.leaderAndFollower(t)
			c.freeze(t, leader)
			return leader
		},
		"follower, while a peer restarts": func(t *testing.T, c *freezer) *Member {
			leader, follower := c.leaderAndFollower(t)
			other := c.indexOf(c.third(leader, follower))
			c.freeze(t, follower)
			c.stop(other)
			c.launch(t, other)
			NewWithT(t).Eventually(c.members[other].Ready(), soon).Should(BeClosed())
			return follower
		},
	} {
		runSimulated(t, name, func(t *testing.T) {
			w, c := NewWithT(t), newFreezer(t, 0, nil)
			frozen := choose(t, c)
			one := c.members[(c.indexOf(frozen)+1)%3]
			other := c.third(frozen, one)
			one.put(t, "k", "v")
			time.Sleep(2 * never) // the connections count as steady
			for _, through := range c.members {
				for _, healthy := range []*Member{one, other} {
					_, err := through.Reconfig.Remove(soonCtx(t), healthy.ID)
					w.Expect(err).To(MatchError(reconfig.ErrUnhealthy))
				}
				_, _, err := through.Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:2"}, false)
				w.Expect(err).To(MatchError(reconfig.ErrUnhealthy))
				w.Expect(through.Topology.QuorumStalled()).To(BeFalse())
			}
			_, err := one.Reconfig.Remove(soonCtx(t), frozen.ID)
			noError(t, err)
			one.put(t, "k", "v")
		})
	}
}

func TestQuorumStalled(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), newFreezer(t, 0, nil)
		leader, frozen := c.leaderAndFollower(t)
		thaw := c.freeze(t, frozen)
		awaitKnownStall(t, frozen, leader)
		c.stop(c.indexOf(c.third(leader, frozen)))
		w.Eventually(leader.Topology.QuorumStalled, soon).Should(BeTrue())
		w.Consistently(leader.Topology.QuorumStalled, 20*time.Second, time.Second).Should(BeTrue())
		thaw()
		w.Eventually(leader.Topology.QuorumStalled, soon).Should(BeFalse())
	})
}

func TestFrozenLearnerIsNotPromoted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), newFreezer(t, 0, withoutReconfigCheck)
		leader, old := c.leaderAndFollower(t)
		i := c.indexOf(old)
		_, err := leader.Reconfig.Remove(soonCtx(t), old.ID)
		noError(t, err)
		c.stop(i)
		learner, _, err := leader.Reconfig.Add(soonCtx(t), []string{c.ports[i].url}, true)
		noError(t, err)
		c.cfgs[i].DataDir, c.cfgs[i].Cluster.InitialClusterState = t.TempDir(), "existing"
		c.launch(t, i)
		w.Eventually(c.members[i].Ready(), soon).Should(BeClosed())
		leader.servesPromptly(t, 100) // one missing entry is then far below a tenth of the log
		time.Sleep(never)
		thaw := c.freeze(t, c.members[i])
		awaitKnownStall(t, c.members[i], leader)
		promote := func() error {
			_, err := leader.Reconfig.PromoteLocal(soonCtx(t), learner.ID)
			return err
		}
		w.Expect(promote()).To(MatchError(errs.ErrLearnerNotReady))
		thaw()
		w.Eventually(promote, soon).Should(Succeed())
	})
}
