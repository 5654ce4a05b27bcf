package member

import (
	"fmt"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/internal/limits/memlimit"
)

func withLittleMemory(cfg *config.Config) { cfg.Limits.MemoryBudgetBytes = memlimit.MinBytes }

// Fault 40: the raft log kept 256 MB of one key's old values under any memory limit.
func TestRaftLogStaysWithinTheMemoryBudget(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		withLittleMemory(cfg)
		m := startReady(t, cfg)
		for range 100 {
			m.put(t, "key", strings.Repeat("v", 300_000))
			first, _ := m.dir.Log.FirstIndex()
			last, _ := m.dir.Log.LastIndex()
			w.Expect(last + 1 - first).To(BeNumerically("<", memlimit.MinBytes/10/300_000))
			f := m.Figures(t.Context())
			w.Expect(f.LogBytes + f.State.Pending.Bytes).To(And(BeNumerically(">", 0), BeNumerically("<", memlimit.MinBytes/10)))
		}
		m.put(t, "largest", strings.Repeat("v", config.DefaultMaxRequestBytes-100))
	})
}

func TestFollowerCatchesUpFromALogThatExceedsTheMemoryBudget(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, withLittleMemory)
		c.start(t, 0, 1, 2)
		leader := c.awaitLeader(t)
		behind := (leader + 1) % 3
		c.members[leader].put(t, "first", "v")
		w.Eventually(func() string { return c.members[behind].get(t, "first") }, soon).Should(Equal("v"))
		c.stop(behind)
		for i := range 30 {
			c.members[leader].put(t, fmt.Sprint("key", i), strings.Repeat("v", 300_000))
		}
		w.Expect(c.members[leader].dir.Log.FirstIndex()).To(BeNumerically(">", 15), "the raft log is compacted")
		c.start(t, behind)
		w.Eventually(func() int { return len(c.members[behind].get(t, "key29")) }, soon).Should(Equal(300_000))
		w.Expect(c.members[behind].hash(t)).To(Equal(c.members[leader].hash(t)))
		c.members[leader].Meter.Peers.Each(func(_ uint64, l *peer.Link) {
			w.Expect(l.SnapshotsSent.Done.Load() + uint64(l.SnapshotsSent.UnderWay.Load())).To(BeZero())
		})
	})
}
