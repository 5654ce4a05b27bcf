package member

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/storage/wal"
)

// removeLineage leaves a stopped member's directory as etcd would.
func removeLineage(t *testing.T, cfg *config.Config) {
	t.Helper()
	for _, name := range wal.LineageFiles {
		noError(t, os.Remove(filepath.Join(cfg.WALPath(), name)))
	}
}

// elect moves the leadership between members 0 and 1, with a write in each term.
func (c *trio) elect(t *testing.T, times int) {
	t.Helper()
	for n := range times {
		to := c.members[n%2]
		NewWithT(t).Eventually(func() bool {
			to.Node.TransferLeader(to.ID)
			return to.leads()
		}, soon, "50ms").Should(BeTrue())
		to.put(t, "term", fmt.Sprint(n))
	}
}

func TestFirstMemberDoesNotServeASecondCluster(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := grownTrio(t)
		c.members[0].put(t, "a", "1")
		c.stopAll()
		c.wipe(t, 0)
		c.start(t, 0)
		c.members[0].put(t, "a", "split")
		c.launch(t, 1)
		w.Eventually(c.members[0].NotFounded, soon).Should(MatchError(errs.ErrDiverged), "the witness needs no quorum")
		c.start(t, 2)
		expectServes(t, c.members[1], "a", "1")

		c.stopAll()
		c.launch(t, 0)
		w.Eventually(c.members[0].NotFounded, soon).Should(MatchError(errs.ErrDiverged), "a restart is no evidence")

		c.stop(0)
		c.cfgs[0].Storage.ForceNewCluster = true
		c.start(t, 0, 1, 2)
		w.Consistently(c.members[0].NotFounded, never).Should(Succeed(), "the operator has decided")
		expectServes(t, c.members[0], "a", "split")
	})
}

func TestFirstMemberThatWasRestoredAloneServes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := grownTrio(t)
		c.members[0].put(t, "a", "1")
		c.stop(0)
		restoreInto(t, c.cfgs[0], dbOf(c.cfgs[0]))
		c.start(t, 0)
		NewWithT(t).Eventually(c.members[0].NotFounded, soon).Should(Succeed(), "its old peers may report before it has elected itself")
		NewWithT(t).Consistently(c.members[0].NotFounded, never).Should(Succeed())
		expectServes(t, c.members[0], "a", "1")
	})
}

func TestDirectoryOfEtcdJoinsOnlyItsOwnHistory(t *testing.T) {
	t.Parallel()
	for _, others := range []string{"restored", "emptied", "of etcd too"} {
		runSimulated(t, "the others are "+others, func(t *testing.T) {
			w := NewWithT(t)
			c := newTrio(t, func(cfg *config.Config) { cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 5, 1 })
			c.start(t, 0, 1, 2)
			c.elect(t, 4)
			for range 30 {
				c.members[2].put(t, "a", "old")
			}
			c.stopAll()
			removeLineage(t, c.cfgs[2])
			for i := range 2 {
				switch others {
				case "restored":
					restoreInto(t, c.cfgs[i], dbOf(c.cfgs[2]))
				case "emptied":
					c.wipe(t, i)
				default:
					removeLineage(t, c.cfgs[i])
				}
			}
			c.start(t, 0, 1)
			c.members[0].put(t, "a", "new")
			c.launch(t, 2)
			if others == "of etcd too" {
				expectServes(t, c.members[2], "a", "new")
				return
			}
			w.Eventually(c.members[2].NotFounded, soon).Should(MatchError(errs.ErrDiverged))
			expectServes(t, c.members[0], "a", "new")
		})
	}
}

func TestElectionsDoNotEraseADivergence(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		c.stopAll()
		older := [2]string{t.TempDir(), t.TempDir()}
		for i, dir := range older {
			copyDir(t, c.cfgs[i].DataDir, dir)
		}
		c.start(t, 0, 1, 2)
		c.members[2].put(t, "only", "copy")
		c.stopAll()
		c.cfgs[0].DataDir, c.cfgs[1].DataDir = older[0], older[1]
		c.start(t, 0, 1)
		c.elect(t, 45)
		c.launch(t, 2)
		w.Eventually(c.members[2].NotFounded, soon).Should(MatchError(errs.ErrDiverged))
		c.elect(t, 45)
		w.Expect(c.members[2].NotFounded()).To(MatchError(errs.ErrDiverged))
		expectServes(t, c.members[0], "only", "")
	})
}

// The witness has seen later runs of both copies, but no later entry.
func TestWitnessOfARollbackJoinsTheQuorumThatHasServedSince(t *testing.T) {
	t.Parallel()
	for _, restarted := range []bool{false, true} {
		runSimulated(t, fmt.Sprint("restarted=", restarted), func(t *testing.T) {
			c := newTrio(t, nil)
			c.start(t, 0, 1, 2)
			c.members[2].put(t, "a", "old")
			expectServes(t, c.members[0], "a", "old")
			c.stopAll()
			for i := range 2 {
				older := t.TempDir()
				copyDir(t, c.cfgs[i].DataDir, older)
				for _, j := range []int{i, 2} {
					c.behindProxy(t, j, http.StatusGatewayTimeout, func(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/raft") })
				}
				time.Sleep(5 * time.Second)
				NewWithT(t).Expect(c.members[2].Fence.State().Peers[c.members[i].ID].Runs).To(HaveLen(2))
				c.stopAll()
				c.cfgs[i].DataDir = older
			}
			c.start(t, 0, 1)
			c.members[0].put(t, "a", "new")
			if restarted {
				c.stopAll()
				c.launch(t, 0)
				c.launch(t, 1)
			}
			c.launch(t, 2)
			for _, m := range c.members {
				expectServes(t, m, "a", "new")
				NewWithT(t).Expect(m.Fence.State().Directory.Incarnation).To(BeZero(), "it was never fenced")
			}
		})
	}
}

func TestCopiesFromDifferentTimesResume(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		var rollBacks []func()
		for i := range c.members {
			c.members[i].put(t, "copy", fmt.Sprint(i))
			rollBacks = append(rollBacks, c.backUp(t, i))
			for _, m := range c.members[i+1:] {
				w.Eventually(m.Topology.ActiveSince, soon).WithArguments(c.members[i].ID).ShouldNot(BeZero(), "it has met the new process")
			}
		}
		for _, rollBack := range rollBacks {
			rollBack()
		}
		c.launch(t, 2)
		c.launch(t, 0)
		w.Eventually(c.members[0].NotFounded, soon).Should(MatchError(errs.ErrRejoining))
		w.Consistently(c.members[2].Node.Leader, never).Should(BeZero(), "the member that is down may have more")
		c.launch(t, 1)
		for _, m := range c.members {
			expectServes(t, m, "copy", "2")
		}
	})
}

func TestHashOfAnUncheckedProcessIsIgnored(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := grownTrio(t)
		c.wipe(t, 0)
		c.behindProxy(t, 0, http.StatusGatewayTimeout, func(r *http.Request) bool { return !strings.HasPrefix(r.URL.Path, "/members") })
		_, err := c.members[1].Arbiter.Peers.RunningHashKV(t.Context(), c.members[0].ID, 0)
		NewWithT(t).Expect(err).To(MatchError(ContainSubstring("history check")))
	})
}
