package space

import (
	"context"
	"time"

	"go.uber.org/zap"
)

// This file implements auto-compaction, which retains history for a period of time or a number of revisions.

// CompactedStore is the store to compact.
type CompactedStore struct {
	// Leads reports whether this member is the leader. Only the leader starts compactions.
	Leads func() bool
	// Revision returns the current revision.
	Revision func() (int64, error)
	// Compact compacts at a revision. It does nothing if that revision is already compacted.
	Compact func(ctx context.Context, revision int64) error
	Logger  *zap.Logger
	// Save stores what Periodic needs after a restart, and Saved is what it stored last. Both may be nil.
	Save  func([]byte) error
	Saved []byte
}

// Compaction timing, as in etcd.
const (
	// maxPeriod is the longest time between two compactions in periodic mode.
	maxPeriod = time.Hour
	// samplesPerPeriod is how often the revision is sampled between two compactions.
	samplesPerPeriod = 10
	// minSampleInterval keeps a tiny retention from causing a busy loop.
	minSampleInterval = 10 * time.Millisecond
	// revisionInterval is the time between two compactions in revision mode.
	revisionInterval = 5 * time.Minute
)

// sample is the revision that was current at a time.
type sample struct {
	at       time.Time
	revision int64
}

// CompactPeriodically compacts history older than retention until ctx is done. Only the leader compacts, but every member samples revisions,
// so that a new leader has them. The first compaction runs after one retention period. Later ones run every hour, or every
// retention period if that is shorter. A failed compaction is retried at the next sample.
func CompactPeriodically(ctx context.Context, s CompactedStore, retention time.Duration) {
	pause := min(retention, maxPeriod)
	ticker := time.NewTicker(max(pause/samplesPerPeriod, minSampleInterval))
	defer ticker.Stop()
	past, saved := s.load(), time.Now() // oldest first; bounded by the retention
	defer func() { s.save(past, retention) }()
	c := runner{s: s}
	for last, now := (time.Time{}), time.Now(); ; {
		if revision, err := s.Revision(); err == nil {
			past = append(past, sample{now, revision})
		}
		for len(past) > 1 && now.Sub(past[1].at) >= retention {
			past = past[1:]
		}
		if len(past) > 0 && now.Sub(past[0].at) >= retention && now.Sub(last) >= pause && c.compact(ctx, past[0].revision) {
			last = now
		}
		if now.Sub(saved) >= minSaveInterval {
			s.save(past, retention)
			saved = now
		}
		select {
		case now = <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// CompactRevisions compacts all but the last retention revisions, periodically until ctx is done.
func CompactRevisions(ctx context.Context, s CompactedStore, retention int64) {
	ticker := time.NewTicker(revisionInterval)
	defer ticker.Stop()
	c := runner{s: s}
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		if revision, err := s.Revision(); err == nil && revision > retention {
			c.compact(ctx, revision-retention)
		}
	}
}

// runner runs compactions, at most once per revision.
type runner struct {
	s    CompactedStore
	last int64
}

// compact compacts at revision if this member is the leader, and reports whether it did.
func (c *runner) compact(ctx context.Context, revision int64) bool {
	if revision == c.last || !c.s.Leads() {
		return false
	}
	begun := time.Now()
	if err := c.s.Compact(ctx, revision); err != nil {
		if ctx.Err() == nil {
			c.s.Logger.Warn("failed auto compaction; retrying", zap.Int64("revision", revision), zap.Error(err))
		}
		return false
	}
	c.last = revision
	c.s.Logger.Info("completed auto compaction", zap.Int64("revision", revision), zap.Duration("took", time.Since(begun)))
	return true
}
