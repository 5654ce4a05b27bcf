package member

import (
	"errors"
	"math"
	"os"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/tracker"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/safety/standing"
)

// withoutRepairs returns a running cluster in which member 1 leads, and member 0 has a wrong value that it may not repair.
func withoutRepairs(t *testing.T) *trio {
	c := newTrio(t, func(cfg *config.Config) {
		withSnapshots(cfg)
		cfg.Storage.MaxWALs, cfg.Cluster.AutoRejoin = 1, false
	})
	c.startSmall(t, 0, 1, 2)
	c.makeLeader(t, 1)
	c.diverge(t, 0)
	return c
}

func (c *trio) outvote(t *testing.T) {
	c.members[1].compact(t, 3)
	NewWithT(t).Eventually(c.members[0].Fence.Standing, soon).Should(HaveField("Outvoted", true))
}

// leaveBehind cuts a follower of member 1 off until only a snapshot can bring it up to date.
func (c *trio) leaveBehind(t *testing.T, i int) {
	c.isolate(i)
	leader := c.members[1]
	// Appends wait in the transport while it dials, and may still arrive after the cut. Raft sends no further entries once it has
	// noticed the loss and spent its one probe.
	state := func() tracker.StateType { return leader.Node.Status().Progress[c.members[i].ID].State }
	NewWithT(t).Eventually(state, soon).Should(Equal(tracker.StateProbe))
	leader.put(t, "filler", "probe")
	last, _ := leader.dir.Log.LastIndex()
	for range 8 { // a large entry that adds nothing to the database
		noError(t, leader.do(t, deleteOf(strings.Repeat("x", smallSegments))))
	}
	NewWithT(t).Eventually(func() bool {
		leader.put(t, "filler", "v")
		leader.dir.PurgeWAL(datadir.Needed{Index: math.MaxUint64})
		first, _ := leader.dir.Log.FirstIndex()
		return first > last+1 && leader.dir.WAL.Purged(last)
	}, soon).Should(BeTrue())
	c.heal()
}

// expectAside checks that one repair has kept a database, and that its files have a value.
func expectAside(t *testing.T, cfg *config.Config, value string) {
	t.Helper()
	w := NewWithT(t)
	w.Expect(setAside(cfg, "db")).To(HaveLen(1))
	w.Expect(setAside(cfg, "*")).To(ContainElement(Satisfy(func(path string) bool {
		data, err := os.ReadFile(path)
		return err == nil && strings.Contains(string(data), value)
	})))
}

func TestSnapshotSetsOutvotedDataAside(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), withoutRepairs(t)
		c.outvote(t)
		c.leaveBehind(t, 0)
		for range 2 {
			w.Eventually(c.members[0].Health.Check, soon).WithArguments(health.ServeKeys).Should(Succeed())
			expectServes(t, c.members[0], "k", "value-is-right")
			expectAside(t, c.cfgs[0], "value-is-wrong")
			w.Expect(c.members[0].Repairs.Tracker.Status().Unacknowledged).To(HaveLen(1), "for the alert")
			c.stop(0)
			c.startSmall(t, 0)
		}
		w.Expect(c.members[0].Repairs.Acknowledge()).To(HaveLen(1))
	})
}

func TestSnapshotKeepsNothingOfSoundData(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newTrio(t, func(cfg *config.Config) { withSnapshots(cfg); cfg.Storage.MaxWALs = 1 })
		c.startSmall(t, 0, 1, 2)
		c.makeLeader(t, 1)
		c.leaveBehind(t, 2)
		NewWithT(t).Expect(c.snapshotsUntilCaughtUp(t)).To(BeNumerically(">", 0))
		NewWithT(t).Expect(setAside(c.cfgs[2], "*")).To(BeEmpty())
	})
}

func TestInterruptedInstallationSetsOutvotedDataAside(t *testing.T) {
	t.Parallel()
	for moment, moved := range map[string]bool{"before the move": false, "after the move": true} {
		runSimulated(t, moment, func(t *testing.T) {
			c := withoutRepairs(t)
			c.outvote(t)
			m, crashed := c.members[0], make(chan error, 1)
			move := m.Store.SetAside
			m.applier.OnFatal = func(err error) { crashed <- err }
			m.Store.SetAside = func(path string) (err error) {
				if moved {
					err = move(path)
				}
				return errors.Join(err, errors.New("the power has failed"))
			}
			c.leaveBehind(t, 0)
			NewWithT(t).Eventually(crashed, soon).Should(Receive(MatchError(HaveSuffix(": the power has failed"))))
			c.stop(0)
			NewWithT(t).Expect(startError(t, c.cfgs[0])).To(MatchError(errs.ErrDiffers))
			expectAside(t, c.cfgs[0], "value-is-wrong")
		})
	}
}

func TestDataInDoubtIsFlushedBeforeItIsSetAside(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startIdle(t, singleConfig(t))
		snapshot := receiveOwnSnapshot(t, m)
		m.put(t, "k", "value-is-wrong")
		m.standing.Send(standing.Lack)
		noError(t, m.install(t, snapshot))
		expectAside(t, m.Config, "value-is-wrong")
	})
}

func TestSnapshotSetsDataAsideThatAnAlarmConcerns(t *testing.T) {
	t.Parallel()
	for name, kept := range map[string]int{"this member": 1, "no member": 1, "another member": 0} {
		runSimulated(t, name, func(t *testing.T) {
			m := startIdle(t, singleConfig(t))
			named := map[string]uint64{"this member": m.ID, "another member": m.ID + 1}[name]
			noError(t, m.alarms.Raise(t.Context(), named, pb.AlarmType_CORRUPT))
			noError(t, m.install(t, receiveOwnSnapshot(t, m)))
			NewWithT(t).Expect(setAside(m.Config, "db")).To(HaveLen(kept))
		})
	}
}
