package member

import (
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/peer"
)

// withAbsentMember returns a cluster with a database of 1 MB, whose last member has missed 30 puts of a size.
func withAbsentMember(t *testing.T, valueBytes int) *trio {
	c := newTrio(t, func(cfg *config.Config) {
		withSnapshots(cfg)
		cfg.Storage.MaxWALs = 2
	})
	c.startSmall(t, 0, 1, 2)
	c.members[2].put(t, "large", strings.Repeat("v", 1<<20))
	c.members[2].put(t, "small", "v")
	for _, m := range c.members[:2] {
		NewWithT(t).Eventually(func() bool {
			commit, _ := m.Fence.Committed(c.members[2].ID)
			return commit > 0
		}, soon).Should(BeTrue(), "the peers know a position of the member")
	}
	c.stop(2)
	missed := c.members[c.awaitLeader(t)].Node.Commit() + 1
	for i := range 30 {
		c.members[0].put(t, fmt.Sprint("k", i), strings.Repeat("v", valueBytes))
	}
	for _, m := range c.members[:2] {
		NewWithT(t).Eventually(func() (uint64, error) {
			m.put(t, "last", "v")
			return m.dir.Log.FirstIndex()
		}, soon).Should(BeNumerically(">", missed+25), "the raft log is compacted")
	}
	return c
}

// snapshotsToCatchUp starts the absent member, and returns how many snapshots it has needed.
func (c *trio) snapshotsToCatchUp(t *testing.T) uint64 {
	c.startSmall(t, 2)
	return c.snapshotsUntilCaughtUp(t)
}

func (c *trio) snapshotsUntilCaughtUp(t *testing.T) (sent uint64) {
	for _, m := range c.members[:2] {
		NewWithT(t).Eventually(func() bool { return c.members[2].hash(t) == m.hash(t) }, soon).Should(BeTrue())
		m.Meter.Peers.Each(func(_ uint64, l *peer.Link) {
			sent += uint64(l.SnapshotsSent.UnderWay.Load()) + l.SnapshotsSent.Done.Load()
		})
	}
	return sent
}

func (m *Member) purgeWAL() (extraBytes int64) {
	m.dir.PurgeWAL(m.retention.NeededWAL())
	return m.dir.ExtraWALBytes()
}

func TestAbsentMemberCatchesUpFromTheWAL(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := withAbsentMember(t, 10_000)
		for i := range 2 {
			w.Expect(c.members[i].purgeWAL()).To(BeNumerically(">", 0))
			c.stop(i)
			c.startSmall(t, i)
			w.Expect(c.members[i].purgeWAL()).To(BeNumerically(">", 0), "after a restart")
		}
		w.Expect(c.snapshotsToCatchUp(t)).To(BeZero())
		for _, m := range c.members {
			w.Eventually(m.purgeWAL, soon).Should(BeZero())
		}
	})
}

func TestAbsentMemberGetsASnapshot(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		valueBytes int
		prepare    func(*testing.T, *Member)
	}{
		"it is cheaper": {60_000, func(*testing.T, *Member) {}},
		"the disk is short": {10_000, func(_ *testing.T, m *Member) {
			needed := m.retention.NeededWAL()
			needed.FreeBytes = math.MaxInt64
			m.dir.PurgeWAL(needed)
		}},
		"the WAL is damaged": {10_000, func(t *testing.T, m *Member) {
			paths, _ := filepath.Glob(filepath.Join(m.Config.WALPath(), "0000000000000002-*.wal"))
			noError(t, os.WriteFile(paths[0], make([]byte, 2*smallSegments), 0o600))
		}},
	} {
		runSimulated(t, name, func(t *testing.T) {
			c := withAbsentMember(t, tt.valueBytes)
			tt.prepare(t, c.members[0])
			tt.prepare(t, c.members[1])
			NewWithT(t).Expect(c.snapshotsToCatchUp(t)).NotTo(BeZero())
			NewWithT(t).Eventually(c.members[2].Figures, soon).WithArguments(t.Context()).Should(HaveField("Installing", false))
		})
	}
}

// etcd acknowledges entries however many it has yet to apply. It gets no more of them than an etcd leader would send.
func TestAbsentEtcdMemberGetsASnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := withAbsentMember(t, 10_000)
		c.stop(0)
		c.stop(1)
		for i := range c.members {
			m := startWith(t, repairOptions(t, c.cfgs[i]))
			c.members[i] = m
			c.putProxyBefore(i, http.StatusNotFound, func(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/quoin/") })
		}
		for _, m := range c.members {
			NewWithT(t).Eventually(m.Ready(), soon).Should(BeClosed())
		}
		NewWithT(t).Expect(c.snapshotsUntilCaughtUp(t)).NotTo(BeZero())
	})
}

func TestWALIsNotKeptForAMemberThatIsBehindAllOfIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := withAbsentMember(t, 10_000)
		m := c.members[c.awaitLeader(t)]
		needed := m.retention.NeededWAL()
		needed.MaxBytes = m.purgeWAL() / 2
		m.dir.PurgeWAL(needed)
		w.Expect(m.dir.ExtraWALBytes()).To(BeNumerically(">", 0))
		w.Eventually(m.purgeWAL, soon).Should(BeZero(), "once the other follower has reported its position")
	})
}

// A member that fills its disk soon after each start must not depend on the periodic purge.
func TestStartPurgesTheWALButKeepsWhatAPeerMayNeed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := withAbsentMember(t, 10_000)
		c.stop(0)
		c.startSmall(t, 0)
		NewWithT(t).Expect(c.members[0].dir.ExtraWALBytes()).To(BeNumerically(">", 0))
	})
}
