package member

import (
	"cmp"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/internal/limits/memlimit"
	"quoin.dev/server/internal/request/footprint"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/apply"
)

func (m *Member) wireMemory(o Options) {
	limit := memlimit.Limit{Bytes: cmp.Or(m.cfg.Limits.MemoryBudgetBytes, o.MemoryBytes, memlimit.AmpleBytes)}
	if o.Memory != nil {
		limit = o.Memory.Limit()
	}
	m.shares = memlimit.Divide(limit, int64(m.MaxRequestBytes()))
	if !m.cfg.Features.Enabled(config.FeatureApplyBeforeSync) {
		m.shares.StallBytes = 0
	}
	m.footprint = &footprint.Guard{
		Memory:  o.Memory,
		TryView: func(f func(*apply.State)) { m.store.TryView(func(s *apply.State, _ *backend.Backend) { f(s) }) },
		Refused: func() { m.meter.Refused.Inc("memory") },
	}
	m.budget = budget.New(budget.Options{
		LimitBytes: limit.Bytes, MaxRequestBytes: int64(m.MaxRequestBytes()), Gauge: o.Memory, Resident: m.resident, Logger: m.logger,
	})
}

func (m *Member) raftLimits() raftnode.Limits {
	s := m.shares
	return raftnode.Limits{
		UncommittedBytes: s.UncommittedBytes, BacklogBytes: s.BacklogBytes, ApplyingBytes: s.ApplyingBytes, UnsyncedBytes: s.StallBytes,
		InflightBytes: s.PeerBytes, WindowBytes: s.WindowBytes, ForwardedBytes: s.ForwardedBytes, PendingBytes: s.ProposedBytes,
	}
}

// Budget returns the part of the memory budget that clients draw from.
func (m *Member) Budget() *budget.Budget { return m.budget }

// resident returns the memory that grows with the data, or while the disk stalls.
func (m *Member) resident() int64 {
	stalled := m.snapshots.ExcessBytes() + 2*m.unflushedExcessBytes() // bbolt needs as much again
	return m.footprint.DataBytes() + stalled
}

// unflushedExcessBytes returns by how much the write buffer has outgrown its usual share.
func (m *Member) unflushedExcessBytes() (bytes int64) {
	m.store.TryView(func(_ *apply.State, b *backend.Backend) { bytes = max(0, b.Pending().Bytes-m.shares.WriteBufferBytes) })
	return bytes
}
