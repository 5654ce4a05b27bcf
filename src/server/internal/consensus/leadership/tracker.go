// Package leadership follows who leads the cluster and who is connected, and moves leadership when that shortens an outage.
package leadership

import (
	"context"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.uber.org/zap"

	"quoin.dev/storage/state/membership"
)

// Tracker records the leader changes that the raft core reports. Readers take no lock.
type Tracker struct {
	logger          *zap.Logger
	electionTimeout time.Duration
	subscribers     []chan struct{}
	lastLeader      uint64 // used by Update only

	current    atomic.Pointer[tenure]    // never nil
	leaderless atomic.Pointer[noLeader]  // nil while a leader is known
	elected    atomic.Pointer[time.Time] // when a new leader, or a new term of the same one, was last seen

	nextElection atomic.Pointer[chan struct{}] // closed and replaced when elected changes
}

// tenure is a period with one leader, or none, and one term.
type tenure struct {
	leader uint64
	ctx    context.Context // canceled when the next one has begun
	end    context.CancelFunc
}

// noLeader is a period without a leader.
type noLeader struct {
	since time.Time
	ended chan struct{} // closed once a leader is known
}

// NewTracker returns a Tracker that knows no leader.
func NewTracker(logger *zap.Logger, electionTimeout time.Duration) *Tracker {
	t := &Tracker{logger: logger, electionTimeout: electionTimeout}
	t.nextElection.Store(new(make(chan struct{})))
	t.Update(raft.None, 0)
	return t
}

// Subscribe returns a channel that receives a value after the leader or the term has changed. Changes may be coalesced. Call it
// before the raft core runs.
func (t *Tracker) Subscribe() <-chan struct{} {
	c := make(chan struct{}, 1)
	t.subscribers = append(t.subscribers, c)
	return c
}

// NextElection returns a channel that is closed when a leader next becomes known.
func (t *Tracker) NextElection() <-chan struct{} { return *t.nextElection.Load() }

// Update is called by the raft core when the leader or the term changes; leader is 0 if there is none. It does not block.
func (t *Tracker) Update(leader, term uint64) {
	now := time.Now()
	since, _ := t.Leaderless()
	t.trackLeaderless(leader, now)
	next := &tenure{leader: leader}
	next.ctx, next.end = context.WithCancel(context.Background())
	if last := t.current.Swap(next); last != nil {
		last.end()
	}
	if leader != 0 {
		t.elected.Store(&now)
		close(*t.nextElection.Swap(new(make(chan struct{}))))
	}
	if leader == 0 && since.IsZero() && t.lastLeader != 0 {
		t.logger.Info("lost leader", zap.String("leader-id", membership.FormatID(t.lastLeader)), zap.Uint64("term", term))
	}
	if leader != 0 && (leader != t.lastLeader || !since.IsZero()) {
		message := "leader changed"
		if leader == t.lastLeader {
			message = "elected leader again"
		}
		t.lastLeader = leader
		fields := []zap.Field{zap.String("leader-id", membership.FormatID(leader)), zap.Uint64("term", term)}
		if !since.IsZero() {
			fields = append(fields, zap.Duration("without-a-leader-for", now.Sub(since)))
		}
		t.logger.Info(message, fields...)
	}
	for _, c := range t.subscribers {
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

func (t *Tracker) trackLeaderless(leader uint64, now time.Time) {
	period := t.leaderless.Load()
	switch {
	case leader == 0 && period == nil:
		t.leaderless.Store(&noLeader{since: now, ended: make(chan struct{})})
	case leader != 0 && period != nil:
		t.leaderless.Store(nil)
		close(period.ended)
	}
}

// Leaderless returns since when no leader has been known, and a channel that is closed when one is. since is zero if a leader is
// known. A failed election does not reset it.
func (t *Tracker) Leaderless() (since time.Time, ended <-chan struct{}) {
	if period := t.leaderless.Load(); period != nil {
		return period.since, period.ended
	}
	return time.Time{}, nil
}

// HasLeader reports whether a leader is known, or was lost less than an election timeout ago. An etcd follower takes that long to
// notice a crashed leader. Ours notice at once, and clients should not see an error for it.
func (t *Tracker) HasLeader() bool {
	since, _ := t.Leaderless()
	return since.IsZero() || time.Since(since) < t.electionTimeout
}
