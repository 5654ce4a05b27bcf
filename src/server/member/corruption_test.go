package member

import (
	"context"
	"fmt"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/storage/state/apply"
)

// diverge writes a key on all members, bypassing the log, with another value on one of them. No checksum of a page reveals that.
func (c *trio) diverge(t *testing.T, victim int) {
	t.Helper()
	for _, m := range c.members {
		noError(t, m.Arbiter.CompareFirst(soonCtx(t)))
		noError(t, m.ReadIndex(t.Context()))
	}
	for i, m := range c.members {
		put := &pb.PutRequest{Key: []byte("k"), Value: []byte("value-is-right")}
		if i == victim {
			put.Value = []byte("value-is-wrong")
		}
		m.Store.LockApply()
		err := m.Store.View(func(s *apply.State) error { return s.Apply(&pb.InternalRaftRequest{Put: put}, 0, false).Err })
		m.Store.UnlockApply()
		noError(t, err)
	}
	c.members[0].put(t, "later", "commits it")
	for _, m := range c.members {
		noError(t, m.ReadIndex(t.Context()))
	}
}

func (m *Member) compact(t testing.TB, revision int64) {
	t.Helper()
	if err := m.do(t, &pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: revision}}); err != nil {
		t.Fatal(err)
	}
}

func TestDamageAtRestIsFoundBeforeServing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		for i := range 20 {
			c.members[0].put(t, fmt.Sprint("k", i), fmt.Sprint("value-", i, "-is-right"))
		}
		w.Expect(c.members[1].Arbiter.CompareFirst(soonCtx(t))).To(Succeed(), "a new member")
		c.stop(1)
		c.start(t, 1)
		w.Expect(c.members[1].Arbiter.CompareFirst(soonCtx(t))).To(Succeed(), "its data matches")
		c.diverge(t, 1)
		c.stop(1)
		c.start(t, 1)
		w.Expect(c.members[1].Arbiter.CompareFirst(soonCtx(t))).To(MatchError(errs.ErrDiffers))
		c.stop(2)
		c.start(t, 2)
		w.Expect(c.members[2].Arbiter.CompareFirst(soonCtx(t))).To(Succeed(), "another one is damaged, not this")
		c.stop(1)
		w.Expect(c.cfgs[1].Features.Set("InitialCorruptCheck=false")).To(Succeed())
		c.start(t, 1)
		w.Expect(c.members[1].Arbiter.CompareFirst(soonCtx(t))).To(Succeed(), "the check is disabled")
	})
}

// With one hash against one, neither member is told that it is damaged, and the one that has just started serves no keys.
func TestTieAtStartupMarksNoMemberCorrupt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		c.diverge(t, 0)
		for i := range c.members {
			c.stop(i)
		}
		c.start(t, 0, 1)
		for _, m := range c.members[:2] {
			w.Eventually(m.NotFounded, soon).Should(MatchError(errs.ErrUnconfirmed))
			w.Expect(m.Read(func(*apply.State) error { return nil })).To(MatchError(errs.ErrUnconfirmed))
			w.Expect(m.Health.Reason(health.Differs)).To(Succeed())
		}
		c.start(t, 2)
		w.Expect(c.members[0].Arbiter.CompareFirst(soonCtx(t))).To(MatchError(errs.ErrDiffers))
		w.Expect(c.members[1].Arbiter.CompareFirst(soonCtx(t))).To(Succeed())
		expectServes(t, c.members[1], "k", "value-is-right")
	})
}

// startTie restarts members 0 and 1, of which one has diverged, and waits until both know that.
func (c *trio) startTie(t *testing.T) {
	t.Helper()
	c.stop(0)
	c.stop(1)
	c.startSmall(t, 0, 1)
	for _, m := range c.members[:2] {
		NewWithT(t).Eventually(m.NotFounded, soon).Should(MatchError(errs.ErrUnconfirmed))
	}
}

// A copy of disputed data would outvote the member that may be right.
func TestDisputeLastsWhileThePeerIsDown(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := canaryTrio(t)
		c.diverge(t, 0)
		c.stop(2)
		c.startTie(t)
		c.stop(1)
		w.Consistently(c.members[0].donor.Unfit, c.cfgs[0].RequestTimeout()).Should(MatchError(errs.ErrUnconfirmed))
		w.Expect(c.members[0].Snapshots.OpenDatabase()).Error().To(MatchError(errs.ErrUnconfirmed))
		c.startSmall(t, 1, 2)
		w.Expect(c.members[1].Arbiter.CompareFirst(soonCtx(t))).To(Succeed())
		w.Expect(c.members[1].donor.Unfit()).To(Succeed())
	})
}

func TestDisputeOutlastsARestartUntilItIsDecided(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := canaryTrio(t)
		c.diverge(t, 0)
		c.stop(2)
		c.startTie(t)
		c.stop(0)
		restartAlone := func() error {
			c.stop(1)
			noError(t, c.startRepairing(t, 1).wait(t))
			return c.members[1].NotFounded()
		}
		w.Expect(restartAlone()).To(MatchError(errs.ErrUnconfirmed))
		c.startSmall(t, 2)
		w.Expect(c.members[1].Arbiter.CompareFirst(soonCtx(t))).To(Succeed())
		c.stop(2)
		w.Expect(restartAlone()).To(Succeed())
	})
}

// The members that ran a compaction return its hash for that revision. One that was restarted has to compute another.
func TestStartAfterACompactionOfTheLatestRevisionIsConfirmed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		c.members[1].put(t, "k", "1")
		c.members[1].put(t, "k", "2")
		c.members[1].compact(t, 3)
		NewWithT(t).Eventually(c.members[1].Store.CompactionHashes, soon).ShouldNot(BeEmpty())
		c.stop(1)
		c.start(t, 1)
		NewWithT(t).Expect(c.members[1].Arbiter.CompareFirst(soonCtx(t))).To(Succeed())
	})
}

// A member that diverges while it runs finds out at its next compaction, by itself. With etcd's gate it raises the alarm.
func TestDamageIsFoundByACompaction(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) { noError(t, cfg.Features.Set("CompactHashCheck=true")) })
		c.start(t, 0, 1, 2)
		for i := range 20 {
			c.members[0].put(t, fmt.Sprint("k", i), fmt.Sprint("value-", i, "-is-right"))
		}
		victim := c.awaitLeader(t)
		m := c.members[victim]
		c.diverge(t, victim)
		m.compact(t, 23)
		w.Eventually(m.Health.Reason, soon).WithArguments(health.Differs).Should(MatchError(errs.ErrDiffers))
		alarm := fmt.Sprintf("%x CORRUPT", m.ID)
		for _, other := range c.members {
			w.Eventually(func() []string { return other.alarmNames(t) }, soon).Should(Equal([]string{alarm}))
		}
		w.Eventually(c.leader, soon).ShouldNot(Or(Equal(-1), Equal(victim)))
		healthy := c.members[(victim+1)%3]
		w.Expect(healthy.Health.Reason(health.Differs)).To(Succeed())
		w.Expect(healthy.do(t, putOf("k", 1))).To(MatchError(apply.ErrCorrupt))

		// The member stays untrusted after a restart, until the alarm is disarmed.
		c.stop(victim)
		c.start(t, victim)
		m = c.members[victim]
		w.Expect(m.Health.Reason(health.Differs)).To(MatchError(errs.ErrDiffers))
		m.disarm(t, pb.AlarmType_CORRUPT)
		w.Expect(m.Health.Reason(health.Differs)).To(Succeed())
	})
}

// A leader that sent its damaged database would form a majority with the receiver, and CORRUPT would name the only healthy member.
func TestDamageDoesNotSpreadToAMajority(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) { cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 20, 5 })
		fatal := make(chan error, 1)
		victim := startWith(t, Options{Config: c.cfgs[0], Fatal: func(err error) { fatal <- err }})
		c.attach(0, victim)
		c.start(t, 1, 2)
		c.stop(2)
		healthy := c.members[1]
		w.Eventually(func() int { healthy.Node.TransferLeader(victim.ID); return c.leader() }, soon).Should(BeZero())
		for i := range 100 {
			victim.put(t, fmt.Sprint("k", i), fmt.Sprint("value-", i, "-is-right"))
		}
		w.Eventually(func() uint64 { first, _ := victim.dir.Log.FirstIndex(); return first }, soon).Should(BeNumerically(">", 20), "the raft log is compacted")
		w.Eventually(victim.takingSnapshot, soon).Should(BeFalse())
		noError(t, victim.backend().Flush())
		overwriteText(t, dbOf(c.cfgs[0]), "value-7-is-right", "value-7-is-wrong")

		receiver := startMember(t, c.cfgs[2])
		c.attach(2, receiver)
		w.Eventually(fatal, soon).Should(Receive(MatchError(ContainSubstring("is damaged"))))
		c.stop(0)
		w.Expect(receiver.Arbiter.CompareFirst(soonCtx(t))).To(Succeed())
		w.Expect(receiver.get(t, "k7")).To(Equal("value-7-is-right"))
		w.Expect(receiver.hash(t)).To(Equal(healthy.hash(t)))
		w.Expect(healthy.alarmNames(t)).To(BeEmpty())
	})
}

// A snapshot replaces the corrupt data.
func TestSnapshotRestoresTrust(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) { cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 20, 5 })
		c.start(t, 0, 1, 2)
		m := c.members[(c.awaitLeader(t)+1)%3]
		noError(t, m.Arbiter.CompareFirst(soonCtx(t)))
		m.Arbiter.Differs()
		c.isolate(c.indexOf(m))
		other := c.members[(c.indexOf(m)+1)%3]
		for i := range 200 {
			other.put(t, fmt.Sprint("k", i), "")
		}
		c.heal()
		w.Eventually(m.Health.Reason, soon).WithArguments(health.Differs).Should(Succeed())
		w.Expect(m.reasons()).To(BeEmpty())
		w.Eventually(m.Fence.State, soon).Should(HaveField("InDoubt", false))
	})
}

func TestCorruptionFailsReadsInProgress(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		ctx, cancel := m.Health.WhileServing(t.Context())
		defer cancel()
		w.Expect(m.Read(func(*apply.State) error { return nil })).To(Succeed())
		begun := make(chan struct{})
		response := make(chan error, 1)
		resume := make(chan struct{})
		go func() {
			response <- m.Read(func(*apply.State) error {
				close(begun)
				<-resume
				return nil
			})
		}()
		<-begun
		noError(t, m.Arbiter.CompareFirst(soonCtx(t))) // a later confirmation would end the condition
		m.Health.SetDiffers(errs.ErrDiffers)
		m.Health.SetDiffers(errs.ErrDiffers)
		close(resume)
		w.Expect(<-response).To(MatchError(errs.ErrDiffers), "it began before")
		w.Eventually(ctx.Done(), soon).Should(BeClosed())
		w.Expect(context.Cause(ctx)).To(MatchError(errs.ErrDiffers))
		w.Expect(m.do(t, putOf("k", 1))).To(MatchError(errs.ErrDiffers))
		m.Health.SetDiffers(nil)
		w.Expect(m.do(t, putOf("k", 1))).To(Succeed())
		ctx, cancel = m.Health.WhileServing(t.Context())
		defer cancel()
		w.Consistently(ctx.Done(), never).ShouldNot(BeClosed())
	})
}

// Members request each other's hashes with etcd's protocol.
func TestPeerHash(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		c.members[0].put(t, "a", "1")
		w.Expect(c.members[1].ReadIndex(t.Context())).To(Succeed())
		want := c.members[0].hash(t)
		w.Expect(c.members[0].Arbiter.Peers.HashKV(t.Context(), c.members[1].ID, want.HashRevision)).To(Equal(want))
		w.Expect(c.members[0].Arbiter.Peers.RunningHashKV(t.Context(), c.members[1].ID, want.HashRevision)).To(Equal(want))
		_, err := c.members[0].Arbiter.Peers.RunningHashKV(t.Context(), c.members[1].ID, 1000)
		w.Expect(err).To(MatchError(ContainSubstring("future revision")))
		_, err = c.members[0].Arbiter.Peers.RunningHashKV(t.Context(), 12345, 1)
		w.Expect(err).To(MatchError(ContainSubstring("no peer URL")))
		c.stop(1)
		_, err = c.members[0].Arbiter.Peers.RunningHashKV(t.Context(), c.members[1].ID, 1)
		w.Expect(err).To(MatchError(ContainSubstring("not running")))
	})
}
