package health

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"quoin.dev/pkg/meter"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
)

// ErrDiskStalled means that a disk write has taken longer than an election timeout.
var ErrDiskStalled = errors.New("etcdserver: this member's disk is stalled: a write took longer than the election timeout")

// Node is the part of raftnode.Node that a Monitor uses.
type Node interface {
	StalledFor(now time.Time) time.Duration
	AwaitingDiskFor(now time.Time) time.Duration
	Outpaced(now time.Time) bool
	Synced() uint64
	SetUnfit(bool)
	Probe(context.Context) error
}

// Monitor detects a stalled disk, and keeps an unhealthy member from leading.
type Monitor struct {
	Config  *config.Config
	Stopper *base.Stopper
	Stalls  *meter.Counter
	Health  *State
	Node    Node
	// Applying times the current batch of entries. Committing times its commit, which blocks while the database is too far behind.
	Applying, Committing *meter.StallWatch
	// FlushOverdueFor is backend.Backend.OverdueFor.
	FlushOverdueFor func(now time.Time) time.Duration
	// Read waits until a linearizable read can be served.
	Read func(context.Context) error
	// OnStalled is called at each check while the condition DiskStalled holds.
	OnStalled func()
	// PeerKeepsUp reports whether another voter has reported, after a time, that it is not Backlogged.
	PeerKeepsUp func(after time.Time) bool

	backlogged atomic.Bool
}

// backlogElections is how long a member counts as backlogged, in election timeouts. It spans the gaps between blocked commits.
const backlogElections = 10

// Run checks the disks until the member stops. Slowness is a condition only if other members do better, or if requests time out. It
// ends after a whole election timeout without a stall, so that a constantly slow member does not flap.
func (m *Monitor) Run() {
	defer m.Health.Set(Stopped, errs.ErrStopped)
	timeout := m.Config.Raft.ElectionTimeout
	var lastStall, lastBacklog, lastOutpaced time.Time
	for m.Stopper.Sleep(m.Config.Raft.HeartbeatInterval) {
		now := time.Now()
		stalled, committing := m.StalledFor(now), m.Committing.For(now)
		if stalled >= timeout {
			if now.Sub(lastStall) >= timeout {
				m.Stalls.Inc()
			}
			lastStall = now
		}
		overdue, waiting := m.FlushOverdueFor(now), max(committing, m.Node.AwaitingDiskFor(now))
		if waiting >= m.Config.Raft.HeartbeatInterval || m.Applying.For(now) >= timeout/2 || overdue >= timeout {
			lastBacklog = now
		}
		m.backlogged.Store(now.Sub(lastBacklog) < backlogElections*timeout)
		// With equal disks all members block on the same entry, so a report counts only if the peer had time to notice that.
		databaseOutpaced := committing >= timeout && m.PeerKeepsUp(now.Add(timeout/2-committing))
		// A flush takes several syncs, and blocks nobody until the write buffer is full.
		if overdue >= m.Config.RequestTimeout() && m.PeerKeepsUp(now.Add(-overdue/2)) {
			databaseOutpaced = true
		}
		// The finding holds for the rest of the write that led to it.
		if now.Sub(lastOutpaced) < stalled || m.Node.Outpaced(now) || databaseOutpaced {
			lastOutpaced = now
		}
		condition, present := DiskStalled, now.Sub(lastOutpaced) < timeout
		if !present {
			condition, present = DiskHung, stalled >= m.Config.RequestTimeout()
		}
		m.Health.report(condition, ErrDiskStalled, present, DiskStalled, DiskHung)
		m.Node.SetUnfit(m.Health.Check(Lead) != nil)
		if condition == DiskStalled {
			m.OnStalled()
		}
	}
}

// Backlogged reports whether the apply loop has recently had to wait for the disk or has been slow otherwise, or a flush has.
func (m *Monitor) Backlogged() bool { return m.backlogged.Load() }

// StalledFor returns how long the current write to the WAL or the database has been blocking the member.
func (m *Monitor) StalledFor(now time.Time) time.Duration {
	return max(m.Node.StalledFor(now), m.Committing.For(now))
}

// Probe returns an error if raft does not respond before ctx ends, or if the WAL or the applier has been blocked for longer than bound.
// A blocked WAL does not count while the others commit without it and reads still succeed: a restart would only stop its clients.
func (m *Monitor) Probe(ctx context.Context, bound time.Duration) error {
	if err := m.Node.Probe(ctx); err != nil {
		return fmt.Errorf("member: raft is not responding: %w", err)
	}
	now := time.Now()
	if d := m.Node.StalledFor(now); d > bound && (!m.Node.Outpaced(now) || m.Read(ctx) != nil) {
		return fmt.Errorf("member: a WAL write has been blocked for %s", d.Round(time.Millisecond))
	}
	if d := m.Applying.For(now); d > bound {
		return fmt.Errorf("member: applying a batch of entries has been blocked for %s", d.Round(time.Millisecond))
	}
	return nil
}

// AwaitDisk waits until the WAL has synced the entry at an index, and the database has no stalled flush. It polls, so a caller
// that gives up leaves nothing behind. Errors: errs.ErrTimeout, errs.ErrStopped and that of ctx.
func (m *Monitor) AwaitDisk(ctx context.Context, index uint64) error {
	began := time.Now()
	for m.Node.Synced() < index || m.FlushOverdueFor(time.Now()) >= m.Config.Raft.ElectionTimeout {
		waited := time.Since(began)
		if waited >= m.Config.RequestTimeout() {
			return errs.ErrTimeout
		}
		select {
		case <-time.After(min(time.Millisecond+waited/8, m.Config.Raft.HeartbeatInterval)):
		case <-ctx.Done():
			return ctx.Err()
		case <-m.Stopper.Done():
			return errs.ErrStopped
		}
	}
	return nil
}
