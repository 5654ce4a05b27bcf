package member

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/server/internal/request/redirect"
)

// promptly bounds a request that waits for no disk, no tick and no timeout.
const promptly = 30 * latency

// freezer is a trio whose disks can be frozen.
type freezer struct {
	*trio
	disks       [3]*vfstest.Fault
	memoryBytes int64
}

func newFreezer(t *testing.T, memoryBytes int64, adapt func(*config.Config)) *freezer {
	t.Helper()
	c := &freezer{trio: newTrio(t, adapt), memoryBytes: memoryBytes}
	for i := range c.members {
		c.launch(t, i)
	}
	for _, m := range c.members {
		NewWithT(t).Eventually(m.Ready(), soon).Should(BeClosed())
	}
	time.Sleep(never) // the cluster version and the lineage settle
	return c
}

func (c *freezer) launch(t *testing.T, i int) {
	t.Helper()
	c.disks[i] = vfstest.NewFault(vfs.OS())
	c.attach(i, startWith(t, Options{Config: c.cfgs[i], FS: c.disks[i], DataFS: c.disks[i], MemoryBytes: c.memoryBytes}))
}

// freeze blocks the writes of a member to its WAL, lineage and snapshot files. Its flushes wait for the WAL.
func (c *freezer) freeze(t *testing.T, m *Member) (thaw func()) {
	gate := make(chan struct{})
	thaw = sync.OnceFunc(func() { close(gate) })
	t.Cleanup(thaw)
	for _, op := range []vfstest.Op{vfstest.OpWrite, vfstest.OpSync} {
		c.disks[c.indexOf(m)].Add(vfstest.Rule{Op: op, Do: func() { <-gate }})
	}
	return thaw
}

// servesPromptly makes count puts and linearizable reads through m, and fails if one of them waits.
func (m *Member) servesPromptly(t *testing.T, count int) {
	t.Helper()
	for i := range count {
		ctx, cancel := context.WithTimeout(t.Context(), promptly)
		_, err := m.Proposer.Propose(ctx, putOf(fmt.Sprint("k", i%10), 100))
		if err == nil {
			err = m.ReadIndex(ctx)
		}
		if cancel(); err != nil {
			t.Fatalf("request %d: %v", i, err)
		}
	}
}

func TestFrozenMemberServes(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(t *testing.T, c *freezer, frozen, other *Member){
		"nothing else": func(*testing.T, *freezer, *Member, *Member) {},
		"leader transfer": func(t *testing.T, c *freezer, _, other *Member) {
			other.Node.TransferLeader(other.ID)
			for other.Node.Leader() != other.ID {
				time.Sleep(latency)
			}
			time.Sleep(2 * latency)
		},
		"reset connections": func(_ *testing.T, c *freezer, frozen, _ *Member) {
			c.resetConnections(c.indexOf(frozen))
			time.Sleep(time.Second)
		},
		"short partition": func(_ *testing.T, c *freezer, frozen, _ *Member) {
			c.isolate(c.indexOf(frozen))
			time.Sleep(never)
			c.heal()
			time.Sleep(never)
		},
		"both peers restart": func(t *testing.T, c *freezer, frozen, _ *Member) {
			for i, m := range c.members {
				if m != frozen {
					c.stop(i)
					c.launch(t, i)
					NewWithT(t).Eventually(c.members[i].Ready(), soon).Should(BeClosed())
				}
			}
			time.Sleep(never)
		},
		"compaction": func(t *testing.T, _ *freezer, frozen, _ *Member) {
			revision, err := frozen.Store.Revision()
			noError(t, err)
			noError(t, frozen.do(t, &pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: revision}}))
		},
	} {
		runSimulated(t, name, func(t *testing.T) {
			w := NewWithT(t)
			c := newFreezer(t, 0, func(cfg *config.Config) { cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 200, 50 })
			leader, frozen := c.leaderAndFollower(t)
			other := c.members[3-c.indexOf(leader)-c.indexOf(frozen)]
			thaw, synced, database := c.freeze(t, frozen), frozen.Node.Synced(), frozen.backend()
			frozen.servesPromptly(t, 700) // more than raft's window and the leader's log
			event(t, c, frozen, other)
			frozen.servesPromptly(t, 300)

			flushed, _ := database.Durable()
			w.Expect(flushed).To(BeNumerically("<=", synced))
			w.Expect(frozen.lastSnapshot()).To(BeNumerically("<=", synced))
			w.Expect(frozen.reasons()).To(Equal([]error{health.ErrDiskStalled}))
			w.Expect(frozen.Redirects.Check(redirect.CurrentData)).To(Equal(redirect.None))
			w.Expect(frozen.Monitor.Probe(t.Context(), time.Second)).To(Succeed())
			w.Expect(frozen.Node.DiskLag(time.Now()).Entries).To(BeNumerically(">=", 1000))

			// The first acknowledgement is for the write that was stuck, which the leader no longer has in memory.
			c.disks[c.indexOf(frozen)].Add(vfstest.Rule{Op: vfstest.OpSync, Do: func() { time.Sleep(300 * time.Millisecond) }})
			thaw()
			frozen.servesPromptly(t, 200)
			w.Expect(c.members[c.awaitLeader(t)].Snapshots.Transferring()).To(BeFalse())
			w.Eventually(frozen.reasons, soon).Should(BeEmpty())
			w.Eventually(func() any { return frozen.Node.DiskLag(time.Now()) }, soon).Should(BeZero())
			w.Expect(frozen.hash(t)).To(Equal(c.members[c.awaitLeader(t)].hash(t)))
		})
	}
}

// The leader takes a snapshot before it knows whether the frozen member has received the last entries.
func TestFrozenMemberServesAfterTheLeaderTruncatesItsLog(t *testing.T) {
	t.Parallel()
	for name, write := range map[string]func(t *testing.T, c *freezer, leader, frozen, other *Member){
		"a new leader has no receipt yet": func(t *testing.T, c *freezer, _, frozen, other *Member) {
			c.network.DelayFunc(func(from, _ string) time.Duration {
				if from == c.ports[c.indexOf(frozen)].address {
					return 50 * latency
				}
				return latency
			})
			defer c.network.Delay(latency)
			other.Node.TransferLeader(other.ID)
			NewWithT(t).Eventually(other.Node.Leader, soon, latency).Should(Equal(other.ID))
			other.putUntilTruncation(t)
		},
		"the appends of a feed are lost": func(t *testing.T, c *freezer, leader, frozen, _ *Member) {
			c.isolate(c.indexOf(frozen))
			defer c.heal()
			leader.putUntilTruncation(t)
		},
	} {
		runSimulated(t, name, func(t *testing.T) {
			c := newFreezer(t, 0, func(cfg *config.Config) { cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 3, 1 })
			leader, frozen := c.leaderAndFollower(t)
			other := c.members[3-c.indexOf(leader)-c.indexOf(frozen)]
			c.freeze(t, frozen)
			frozen.servesPromptly(t, 1)
			NewWithT(t).Eventually(frozen.reasons, soon).Should(ContainElement(health.ErrDiskStalled))

			write(t, c, leader, frozen, other)
			noError(t, frozen.ReadIndex(soonCtx(t)))
			frozen.servesPromptly(t, 20)
		})
	}
}

// putUntilTruncation writes until m has saved a snapshot that covers several of those writes.
func (m *Member) putUntilTruncation(t *testing.T) {
	t.Helper()
	for index := m.Node.Commit() + 3; m.lastSnapshot() < index || m.takingSnapshot(); {
		m.put(t, "k", "v")
	}
}

func TestFrozenLeaderServesWhileItStepsAside(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), newFreezer(t, 0, nil)
		frozen, _ := c.leaderAndFollower(t)
		c.freeze(t, frozen)
		frozen.servesPromptly(t, 600)
		w.Expect(frozen.Node.Leader()).NotTo(Or(BeZero(), Equal(frozen.ID)))
	})
}

func TestFrozenMemberDoesNotCountTowardAQuorum(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), newFreezer(t, 0, nil)
		leader, frozen := c.leaderAndFollower(t)
		thaw := c.freeze(t, frozen)
		frozen.servesPromptly(t, 600)
		c.isolate(3 - c.indexOf(leader) - c.indexOf(frozen))
		w.Expect(leader.tryPut(t, "k", never)).To(BeZero())
		thaw()
		frozen.put(t, "k", "v")
	})
}

func TestFrozenMemberWaitsAtItsBound(t *testing.T) {
	t.Parallel()
	for name, adapt := range map[string]func(*config.Config){
		"share of the budget": nil,
		"gate":                func(cfg *config.Config) { cfg.Features = config.Features{config.FeatureApplyBeforeSync: false} },
	} {
		runSimulated(t, name, func(t *testing.T) {
			w, c := NewWithT(t), newFreezer(t, 32<<20, adapt)
			leader, frozen := c.leaderAndFollower(t)
			thaw, before := c.freeze(t, frozen), frozen.Store.Applied.Load()
			value := strings.Repeat("v", 100<<10)
			for range 150 {
				began := time.Now()
				leader.put(t, "k", value)
				w.Expect(time.Since(began)).To(BeNumerically("<", promptly))
			}
			time.Sleep(2 * never) // the allowance doubles each second
			appliedBytes := int64(frozen.Store.Applied.Load()-before) * int64(len(value))
			w.Expect(appliedBytes).To(BeNumerically("<=", frozen.shares.StallBytes))
			w.Expect(appliedBytes).To(BeNumerically(">=", frozen.shares.StallBytes*9/10))
			w.Expect(frozen.Node.BacklogBytes()).To(BeNumerically("<=", 2*frozen.shares.BacklogBytes))
			w.Expect(frozen.Redirects.Check(redirect.CurrentData)).To(Equal(redirect.DiskStalled))
			thaw()
			w.Eventually(func() any { return frozen.hash(t) }, soon).Should(Equal(leader.hash(t)))
		})
	}
}

func TestFrozenMemberLeavesTheQuotaToItsPeers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newFreezer(t, 0, func(cfg *config.Config) {
			cfg.Storage.QuotaBytes, cfg.Compaction.Mode = 4<<20, config.CompactionModeQuota
		})
		_, frozen := c.leaderAndFollower(t)
		c.freeze(t, frozen)
		for range 200 {
			frozen.put(t, "k", strings.Repeat("v", 40<<10))
			time.Sleep(100 * time.Millisecond)
		}
		w.Expect(frozen.Status().DBSizeInUse).To(BeNumerically(">", 4<<20))
		w.Expect(frozen.Store.Alarms(pb.AlarmType_NONE)).To(BeEmpty())
		for i := 0; len(frozen.Store.Alarms(pb.AlarmType_NONE)) == 0; i++ { // new keys fill the peers too
			w.Expect(i).To(BeNumerically("<", 400))
			_ = frozen.do(t, putOf(fmt.Sprint("new", i), 40<<10))
			time.Sleep(100 * time.Millisecond)
		}
	})
}

// The lineage files are written although the WAL is not.
func TestStoredHistoryEndsAtTheSyncedWAL(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), newFreezer(t, 0, nil)
		_, slow := c.leaderAndFollower(t)
		gate, synced := make(chan struct{}), slow.Node.Synced()
		defer close(gate)
		slow.Node.InWAL(func() error { <-gate; return nil })
		slow.servesPromptly(t, 500)
		stored, err := lineage.Read(vfs.OS(), slow.Config.WALPath())
		noError(t, err)
		w.Expect([]uint64{stored.History.Last(), stored.History.Commit}).To(HaveEach(synced))
	})
}

func TestStopSyncsAndFlushesWhatIsApplied(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), newFreezer(t, 0, nil)
		_, slow := c.leaderAndFollower(t)
		thaw := c.freeze(t, slow)
		slow.servesPromptly(t, 10)
		time.AfterFunc(time.Second, thaw)
		c.stop(c.indexOf(slow))
		flushed, _ := slow.backend().Durable()
		w.Expect(flushed).To(Equal(slow.Store.Applied.Load()))
	})
}
