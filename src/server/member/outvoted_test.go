package member

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/damage"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/apply"
)

// expectSelfRepair waits until a member reports that it is outvoted, restarts it as its process would, and checks the result.
func (c *trio) expectSelfRepair(t *testing.T, i, like int) {
	t.Helper()
	w := NewWithT(t)
	w.Eventually(c.members[i].Health.Check, soon).WithArguments(health.ServeKeys).Should(MatchError(errs.ErrDamaged))
	c.stop(i)
	repair := c.startRepairing(t, i)
	noError(t, repair.wait(t))
	noError(t, c.members[i].Arbiter.CompareFirst(soonCtx(t)))
	noError(t, c.members[i].ReadIndex(t.Context()))
	w.Expect(c.members[i].hash(t)).To(Equal(c.members[like].hash(t)))
	w.Expect(repair.Status().Found).To(Equal(map[damage.Kind]uint64{damage.Outvoted: 1}))
	w.Expect(setAside(c.cfgs[i], "db")).To(HaveLen(1))
	w.Expect(setAside(c.cfgs[i], "*.wal")).NotTo(BeEmpty())
	w.Expect(c.members[i].Fence.Standing()).To(BeZero())
}

// divergedTrio returns a cluster in which member 0 has a wrong value, and does not know it yet.
func divergedTrio(t *testing.T, leader int, adapt func(*config.Config)) *trio {
	c := newTrio(t, adapt)
	c.start(t, 0, 1, 2)
	c.makeLeader(t, leader)
	c.diverge(t, 0)
	return c
}

func TestOutvotedMemberRepairsItself(t *testing.T) {
	t.Parallel()
	for name, notice := range map[string]func(*testing.T, *trio){
		"nothing":    func(*testing.T, *trio) {},
		"compaction": func(t *testing.T, c *trio) { c.members[1].compact(t, 3) },
		"restart": func(t *testing.T, c *trio) {
			c.stop(0)
			c.start(t, 0)
		},
		"peer": func(t *testing.T, c *trio) { noError(t, c.members[1].Arbiter.Alarm(t.Context(), c.members[0].ID)) },
	} {
		for leader := range 2 {
			runSimulated(t, fmt.Sprint(name, " with leader ", leader), func(t *testing.T) {
				c := divergedTrio(t, leader, nil)
				notice(t, c)
				c.expectSelfRepair(t, 0, 1)
				expectServes(t, c.members[0], "k", "value-is-right")
				noError(t, c.members[1].Arbiter.Alarm(t.Context(), c.members[0].ID)) // a finding from before the repair
				NewWithT(t).Expect(c.members[1].Store.Alarms(pb.AlarmType_NONE)).To(BeEmpty())
			})
		}
	}
}

func TestOutvotedMemberKeepsItsFilesUntilTheOthersHaveAQuorum(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), divergedTrio(t, 1, nil)
		c.members[1].compact(t, 3)
		w.Eventually(c.members[0].Health.Check, soon).WithArguments(health.ServeKeys).Should(MatchError(errs.ErrDamaged))
		c.stopAll()
		c.launch(t, 1)
		repair := c.startRepairing(t, 0)
		w.Consistently(repair.result, time.Minute, time.Second).ShouldNot(Receive())
		repair.cancel()
		w.Expect(repair.wait(t)).To(HaveOccurred())
		w.Expect(setAside(c.cfgs[0], "db")).To(BeEmpty())

		c.stop(1)
		c.cfgs[0].Storage.ForceNewCluster = true // the operator overrules the majority
		c.start(t, 0)
		expectServes(t, c.members[0], "k", "value-is-wrong")
	})
}

func TestOutvotedMemberThatCannotRepairItselfAbstains(t *testing.T) {
	t.Parallel()
	for flag, adapt := range map[string]func(*config.Config){
		"max-repairs": func(cfg *config.Config) { cfg.Storage.MaxRepairs = 0 },
		"auto-rejoin": func(cfg *config.Config) { cfg.Cluster.AutoRejoin = false },
	} {
		runSimulated(t, flag, func(t *testing.T) {
			w, c := NewWithT(t), divergedTrio(t, 1, adapt)
			leader := c.members[1]
			leader.compact(t, 3)
			w.Eventually(c.members[0].Fence.Standing, soon).Should(HaveField("Outvoted", true))

			c.stop(2)
			leader.put(t, "its vote", "still counts")
			leader.compact(t, 4)
			w.Consistently(leader.Store.Alarms, 3*time.Minute, time.Second).WithArguments(pb.AlarmType_NONE).Should(BeEmpty())
			c.start(t, 2)
			noError(t, c.members[2].Arbiter.CompareFirst(soonCtx(t)))

			noError(t, leader.alarms.Raise(t.Context(), c.members[0].ID, pb.AlarmType_CORRUPT))
			c.members[0].disarm(t, pb.AlarmType_CORRUPT)
			w.Expect(c.members[0].Health.Check(health.ServeKeys)).To(MatchError(errs.ErrDiffers))
			c.stop(0)
			w.Expect(startError(t, c.cfgs[0])).To(MatchError(errs.ErrDiffers))
			w.Expect(setAside(c.cfgs[0], "db")).To(BeEmpty())
		})
	}
}

func TestSuspicionWithoutAMajorityDiscardsNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), divergedTrio(t, 1, nil)
		m := c.members[1]
		c.stop(2)
		m.Arbiter.Differs()
		w.Consistently(m.Health.Check, time.Minute, time.Second).WithArguments(health.ServeKeys).Should(MatchError(errs.ErrDiffers))
		c.start(t, 2)
		w.Eventually(m.Health.Check, soon).WithArguments(health.ServeKeys).Should(Succeed())
		w.Expect(m.Fence.Standing()).To(BeZero())
	})
}

func TestSuspicionDuringASnapshotEnds(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := divergedTrio(t, 1, nil)
		m := c.members[1]
		c.stop(0)
		c.stop(2)
		m.Arbiter.Differs()
		m.applier.Installed()
		c.start(t, 2)
		NewWithT(t).Eventually(m.Health.Check, soon).WithArguments(health.ServeKeys).Should(Succeed())
	})
}

// alterOnce changes a value in one response of a handler, as a faulty network card would.
type alterOnce struct {
	http.ResponseWriter
	done *atomic.Bool
}

func (a alterOnce) Unwrap() http.ResponseWriter { return a.ResponseWriter }

func (a alterOnce) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("value-is-right")) && !a.done.Swap(true) {
		p = bytes.ReplaceAll(p, []byte("value-is-right"), []byte("value-is-wrong"))
	}
	return a.ResponseWriter.Write(p)
}

// Member 1 gets a wrong entry from member 0, while member 2 is down. Whoever leads later passes its own version on.
func TestOnlyCorrectCopyIsKeptAside(t *testing.T) {
	t.Parallel()
	for leader := range 2 {
		runSimulated(t, fmt.Sprint("leader ", leader), func(t *testing.T) {
			w, c := NewWithT(t), newTrio(t, nil)
			c.start(t, 0, 1, 2)
			c.stop(2)
			handler, done := c.members[0].PeerHandler(), new(atomic.Bool)
			c.ports[0].serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handler.ServeHTTP(alterOnce{w, done}, r) }))
			c.resetConnections(0)
			time.Sleep(time.Second)
			c.makeLeader(t, 0)
			c.members[0].put(t, "first", "the lineage has a checksum of this entry")
			c.members[0].put(t, "k", "value-is-right")
			expectServes(t, c.members[1], "k", "value-is-wrong")
			c.makeLeader(t, leader)
			c.start(t, 2)
			c.members[2].compact(t, 3)
			if leader == 0 {
				c.expectSelfRepair(t, 1, 0)
				return
			}
			c.expectSelfRepair(t, 0, 1)
			expectAside(t, c.cfgs[0], "value-is-right")
			w.Expect(c.members[0].Repairs.Tracker.Status().Unacknowledged).To(HaveLen(1), "for the alert")
		})
	}
}

func TestMembersThatAreWrongInDifferentWaysKeepTheirData(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), divergedTrio(t, 2, nil)
		m := c.members[1]
		m.Store.LockApply()
		grant := &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 7, TTL: 1 << 20}}
		noError(t, m.Store.View(func(s *apply.State) error { return s.Apply(grant, 0, false).Err }))
		m.Store.UnlockApply()
		noError(t, m.do(t, &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 8, TTL: 1 << 20}})) // updates the checksum
		for range 2 {
			for _, wrong := range c.members[:2] {
				wrong.Arbiter.Differs()
			}
			time.Sleep(3 * time.Minute)
			for _, wrong := range c.members[:2] {
				w.Expect(wrong.Health.Check(health.ServeKeys)).To(MatchError(errs.ErrDiffers))
				w.Expect(wrong.Fence.Standing()).To(Equal(lineage.Standing{InDoubt: true}))
			}
			c.members[2].put(t, "writes", "succeed")
			expectServes(t, c.members[2], "k", "value-is-right")
			c.stopAll()
			c.start(t, 0, 1, 2)
		}
	})
}

func TestTieRaisesTheAlarmOnlyIfBothSidesServe(t *testing.T) {
	t.Parallel()
	for alarms, fenced := range []bool{true, false} {
		runSimulated(t, fmt.Sprint("fenced ", fenced), func(t *testing.T) {
			c := divergedTrio(t, 1, nil)
			if c.stop(2); fenced {
				c.members[0].Arbiter.Differs()
			}
			noError(t, c.members[1].Arbiter.Alarm(t.Context(), 0))
			NewWithT(t).Expect(c.members[1].Store.Alarms(pb.AlarmType_NONE)).To(HaveLen(alarms))
		})
	}
}

func TestExplicitInitialCheckExitsWithoutARepair(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := divergedTrio(t, 1, func(cfg *config.Config) { noError(t, cfg.Features.Set("InitialCorruptCheck=true")) })
		for range 2 {
			c.stop(0)
			c.start(t, 0)
			err := c.members[0].Arbiter.CompareFirst(soonCtx(t))
			NewWithT(t).Expect(errors.Is(err, errs.ErrDiffers) && damage.As(err) == nil).To(BeTrue(), "%v", err)
		}
	})
}
