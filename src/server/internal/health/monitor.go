package health

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quoin.dev/pkg/meter"
	"quoin.dev/pkg/stall"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/errs"
	"quoin.dev/server/internal/stopper"
)

// ErrDiskStalled means that a disk write has taken longer than an election timeout.
var ErrDiskStalled = errors.New("etcdserver: this member's disk is stalled: a write took longer than the election timeout")

// Node is the part of raftnode.Node that a Monitor uses.
type Node interface {
	StalledFor(now time.Time) time.Duration
	SetUnfit(bool)
	Probe(context.Context) error
}

// Monitor detects a stalled disk, and keeps an unhealthy member from leading.
type Monitor struct {
	Config  *config.Config
	Stopper *stopper.Stopper
	Stalls  *meter.Counter
	Health  *State
	Node    Node
	// Applying times the current batch of entries. Committing times its commit, which blocks while the database is too far behind.
	Applying, Committing *stall.Watch
}

// Run checks the disks until the member stops. ErrDiskStalled is cleared only after a whole election timeout without a stall,
// so that a constantly slow member does not flap.
func (m *Monitor) Run() {
	defer m.Health.Set(Stopped, errs.ErrStopped)
	ticker := time.NewTicker(m.Config.Raft.HeartbeatInterval)
	defer ticker.Stop()
	timeout := m.Config.Raft.ElectionTimeout
	var lastStall time.Time
	for {
		select {
		case <-m.Stopper.Done():
			return
		case <-ticker.C:
		}
		now := time.Now()
		committing := m.Committing.For(now) >= timeout
		if committing || m.Node.StalledFor(now) >= timeout {
			lastStall = now
		}
		stalled := !lastStall.IsZero() && now.Sub(lastStall) < timeout
		if stalled && m.Health.Reason(DiskStalled) == nil {
			m.Stalls.Inc()
		}
		m.Health.Report(DiskStalled, ErrDiskStalled, stalled)
		m.Node.SetUnfit(m.Health.Check(Lead) != nil)
	}
}

// StalledFor returns how long the current write to the WAL or the database has been blocking the member.
func (m *Monitor) StalledFor(now time.Time) time.Duration {
	return max(m.Node.StalledFor(now), m.Committing.For(now))
}

// Probe returns an error if raft does not respond before ctx ends, or if the WAL or the applier has been blocked for longer than bound.
func (m *Monitor) Probe(ctx context.Context, bound time.Duration) error {
	if err := m.Node.Probe(ctx); err != nil {
		return fmt.Errorf("member: raft is not responding: %w", err)
	}
	now := time.Now()
	if d := m.Node.StalledFor(now); d > bound {
		return fmt.Errorf("member: a WAL write has been blocked for %s", d.Round(time.Millisecond))
	}
	if d := m.Applying.For(now); d > bound {
		return fmt.Errorf("member: applying a batch of entries has been blocked for %s", d.Round(time.Millisecond))
	}
	return nil
}
