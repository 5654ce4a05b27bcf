package raftnode

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

// Its callers store what depends on the entry.
func TestAwaitSyncedFailsWithTheWAL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, g := NewWithT(t), newAdaptedGroup(t, 3, nil, func(c *Config) { c.Fatal = func(error) {} })
		w.Eventually(g.leader, "10s").ShouldNot(BeZero())
		leader, id := g.nodes[g.leader()], g.leader()%3+1
		follower, d := g.nodes[id], g.disks[id]
		d.delay.Store(int64(time.Second))
		proposeSteadily(w, leader, 1)
		w.Expect(follower.AwaitSynced(leader.Commit())).To(Succeed())
		w.Expect(follower.Synced()).To(Equal(leader.Commit()))

		d.mu.Lock()
		d.failSync = syscall.EIO
		d.mu.Unlock()
		proposeSteadily(w, leader, 1)
		w.Expect(follower.AwaitSynced(leader.Commit())).To(MatchError(ErrStopped))
	})
}

func TestSyncedFallsBeforeEntriesAreReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s *scripted
		var seen recorder[uint64] // just before the log in memory changes
		s = newFollower(t, withGuard(fixedGuard{appending: func() { seen.add(s.Synced()) }}))
		s.replicate(10, 10, 1, 1, 1)
		s.heartbeat(11)
		s.receive(raftpb.MsgApp, 2, 2, appendOf(12, 2, 11, 1))
		s.disk.shut()
		s.receive(raftpb.MsgSnap, 2, 2, &raftpb.Message{Snapshot: snapshotWith(20, 1, 2, 3)})
		s.w.Expect(seen.take()).To(Equal([]uint64{10, 13, 12, 11}))
		s.w.Expect(s.Synced()).To(BeEquivalentTo(11), "only committed entries are known to agree with the snapshot")
	})
}

func TestDiskLagCountsOnlyCommittedEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		s.disk.shut()
		s.replicate(10, 10, 5, 5)
		s.sleep(tick)
		s.w.Expect(s.DiskLag(time.Now())).To(BeZero())
		s.heartbeat(11)
		s.w.Expect(s.DiskLag(time.Now())).To(Equal(DiskLag{Entries: 1, Age: tick, Bytes: 2 * (5 + entryOverheadBytes)}))
	})
}
