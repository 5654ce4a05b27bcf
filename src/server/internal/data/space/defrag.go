package space

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/internal/data/store"
)

// urgentTurnInterval is how often a member that has reached its quota asks whether it is its turn.
const urgentTurnInterval = 25 * time.Millisecond

// Delays, in units of Options.Interval.
const (
	// settleDelay is how long the write rate is measured before a routine defragmentation.
	settleDelay = 10
	// reuseHorizon is how long writes get to reuse free pages: two of Kubernetes' compaction periods.
	reuseHorizon = 600
	// maxCompactionWait bounds the wait for a compaction, which frees more pages. Compactions may follow each other without a gap.
	maxCompactionWait = 30
	// maxUrgentWait is how long a member at its quota waits for its turn. The disk of the member that has the turn may be stalled.
	maxUrgentWait = 300
	// The pause between two defragmentations that are not urgent. It grows if the file keeps growing back.
	leastPause, mostPause = 30, 3600
	// The pause after a failure.
	leastRetry, mostRetry = 5, 300
)

// Defragment rewrites the file for a client. If a defragmentation is running, it waits for that and then does its own, because the
// client may have compacted since. Clients that have waited together share one. Errors: those of the Store.
func (m *Manager) Defragment() error {
	ticket := m.tickets.Add(1)
	m.requested.Add(1)
	defer m.requested.Add(-1)
	m.rewriting <- struct{}{}
	defer func() { <-m.rewriting }()
	if ticket <= m.served {
		return m.outcome
	}
	covered := m.tickets.Load()
	err := m.Store.Defragment(context.Background()) // closing the database ends it
	m.served, m.outcome = covered, err
	if err == nil && m.o.AutoDefrag {
		m.defragWorks()
	}
	return err
}

func (m *Manager) defragWorks() {
	m.update(func(k *knowledge) { k.failedUntil = time.Time{} })
	m.Quota.setFileLimit(fileLimit(m.Quota.LimitBytes()))
}

// defragmenter is the loop that defragments. Its fields belong to that loop.
type defragmenter struct {
	*Manager
	wantedSince              time.Time // zero while none is needed
	sampledAt                time.Time // the start of the current measurement of the write rate
	sampledBytes             int64     // store.Usage.WrittenBytes at that time
	pausedUntil              time.Time
	pauses, retries, futiles backoff
}

func newDefragmenter(m *Manager) *defragmenter {
	pauses := backoff{least: leastPause * m.o.Interval, most: mostPause * m.o.Interval}
	return &defragmenter{
		Manager: m, pauses: pauses, futiles: pauses, retries: backoff{least: leastRetry * m.o.Interval, most: mostRetry * m.o.Interval},
	}
}

func (d *defragmenter) run() {
	for d.sleep(d.o.Interval, d.defragWanted) {
		if d.awaitTurn() {
			d.defragment()
		}
		d.turn.leave()
	}
}

// due returns the urgency of a defragmentation, or unneeded if it should not start yet.
func (d *defragmenter) due(now time.Time) urgency {
	u := d.Store.Usage()
	s := d.situation(u, now)
	level := s.defragUrgency()
	if level == unneeded {
		d.wantedSince = time.Time{}
		return unneeded
	}
	if d.wantedSince.IsZero() {
		d.wantedSince, d.sampledAt, d.sampledBytes = now, now, u.WrittenBytes
	}
	switch waited := now.Sub(d.wantedSince); {
	case d.requested.Load() > 0,
		u.Compacting && waited < maxCompactionWait*d.o.Interval,
		level < urgent && now.Before(d.pausedUntil),
		level < urgent && !s.fileIsAtQuota() && waited < reuseHorizon*d.o.Interval && !d.staysNeeded(s, u, now):
		return unneeded
	}
	return level
}

// staysNeeded reports whether a defragmentation will still be needed after reuseHorizon, at the recent write rate. If not, it starts a
// new measurement.
func (d *defragmenter) staysNeeded(s situation, u store.Usage, now time.Time) bool {
	intervals := int64(now.Sub(d.sampledAt) / d.o.Interval)
	if intervals == 0 || intervals < settleDelay && s.defragUrgency() == routine {
		return false
	}
	if s.afterReusing((u.WrittenBytes-d.sampledBytes)*reuseHorizon/intervals).defragUrgency() != unneeded {
		return true
	}
	d.sampledAt, d.sampledBytes = now, u.WrittenBytes
	return false
}

// awaitTurn waits until this member may defragment. It returns false if that is no longer due.
func (d *defragmenter) awaitTurn() bool {
	for begun := time.Now(); ; {
		level := d.due(time.Now())
		switch {
		case level == unneeded:
			return false
		case d.turn.try(d.ID, d.poll):
			return true
		case level == urgent && time.Since(begun) >= maxUrgentWait*d.o.Interval:
			d.turn.taken.Store(true)
			return true
		}
		pause := d.o.Interval
		if level == urgent {
			pause = urgentTurnInterval
		}
		if !d.sleep(pause, nil) {
			return false
		}
	}
}

func (d *defragmenter) defragment() {
	select {
	case d.rewriting <- struct{}{}:
		defer func() { <-d.rewriting }()
	default:
		return // a client was faster
	}
	before := d.Store.Usage()
	s := d.situation(before, time.Now())
	if s.defragUrgency() == unneeded {
		return
	}
	d.Logger.Info("defragmenting automatically", zap.Int64("size-bytes", s.fileBytes), zap.Int64("expected-size-bytes", s.defragmentedBytes()),
		zap.Int64("quota-bytes", s.quotaBytes))
	ctx := d.Stopper.Context()
	err := d.Store.Defragment(ctx)
	d.wantedSince = time.Time{}
	switch {
	case ctx.Err() != nil, errors.Is(err, store.ErrReplaced):
	case err != nil:
		d.failed(err, s)
	default:
		d.succeeded(s, before)
	}
}

func (d *defragmenter) succeeded(s situation, before store.Usage) {
	now, after := time.Now(), d.Store.Usage()
	d.defragmentations.Add(1)
	d.pausedUntil = now.Add(d.pauses.next(now))
	d.defragWorks()
	// Rows that were written meanwhile can take twice their size.
	promised, gained := s.usedBytes-s.defragmentedBytes(), s.usedBytes-after.InUseBytes+2*(after.WrittenBytes-before.WrittenBytes)
	if promised > 0 && gained < promised/2 {
		until := now.Add(d.futiles.next(now))
		d.update(func(k *knowledge) { k.futileUntil = until })
	}
}

func (d *defragmenter) failed(err error, s situation) {
	now := time.Now()
	retry := d.retries.next(now)
	d.failedDefragmentations.Add(1)
	d.update(func(k *knowledge) { k.failedUntil = now.Add(retry) })
	// The disk may be nearly full. Writes may still use the free pages, but the file must stop growing beyond the quota.
	d.Quota.setFileLimit(min(s.fileLimitBytes, max(s.quotaBytes, s.fileBytes+s.percent(leastPercent))))
	d.Logger.Warn("automatic defragmentation failed; retrying later", zap.Duration("retry-in", retry), zap.Error(err),
		zap.String("next-step", "check the disk; it needs free space for a second copy of the database"))
}
