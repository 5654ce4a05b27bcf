package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/increment"
	"quoin.dev/pkg/sleep"
)

const (
	// maxIncrementBytes is the size before compression at which an increment ends early, with its current revision.
	maxIncrementBytes = 8 << 20
	// queuedBatches bounds what has arrived and is not encoded yet. Beyond that, flow control holds the member back.
	queuedBatches = 4
	// stallTimeout is how long a watch may stay silent although the cluster is ahead of it.
	stallTimeout = time.Minute
	// stopTimeout is how long the last increment may take.
	stopTimeout = 10 * time.Second
	// maxFollowBackoff keeps the time without increments short after an outage.
	maxFollowBackoff = 10 * time.Second
)

// follow runs one session after the other, and leaves the current one in sessions.
func (a *Agent) follow(stop context.Context, sessions chan *session) error {
	ctx, cancel := context.WithCancel(context.WithoutCancel(stop))
	defer cancel()
	context.AfterFunc(stop, func() { time.AfterFunc(stopTimeout, cancel) })
	for retry := backoff(0); ; {
		s, err := a.connect(stop, true)
		if err == nil {
			f := &follower{Agent: a, session: s, writer: increment.NewWriter(), complete: position{revision: s.from}, target: s.status}
			if err = f.run(ctx, stop.Done(), sessions); stop.Err() != nil && f.complete.revision > s.stored.Load() {
				return fmt.Errorf("revisions %d to %d are not stored: %w", s.stored.Load()+1, f.complete.revision, err)
			}
			if s.stored.Load() > s.from {
				retry = 0
			}
		}
		switch {
		case stop.Err() != nil:
			return nil
		case a.fatal(err):
			return err
		}
		a.report(opIncrement, err)
		if sleep.For(stop, retry.next(min(a.Every, maxFollowBackoff))) != nil {
			return nil
		}
	}
}

// A follower turns the watch of one session into increments.
//
//	from <= stored <= complete.revision
type follower struct {
	*Agent
	*session
	writer    *increment.Writer
	leases    *leaseLookup
	witness   *witness
	tentative []catalog.Entry // the increments that were stored while the start of the session was unproven

	complete position  // the last revision that has arrived whole
	open     position  // the revision after it, if part of that has arrived
	target   Status    // the next increment ends when the watch reaches this
	due      bool      // it has not reached it yet
	active   time.Time // when the watch was last known to work

	late      catalog.Span // revisions that arrive long after they were written
	attentive time.Time    // when the loop was last ready for a batch
	idle      Status       // the last poll that found no write after complete; zero once it is noted
}

type position struct {
	revision int64
	received time.Time
	digest   increment.Digest
}

// run returns nil after stop is closed and everything is stored. ctx bounds the uploads.
func (f *follower) run(ctx context.Context, stop <-chan struct{}, sessions chan *session) error {
	defer f.member.Close()
	f.ctx, f.end = context.WithCancelCause(ctx)
	f.leases, f.witness, f.active = newLeaseLookup(f.session), newWitness(f.session), time.Now()
	f.late, f.attentive = catalog.Span{First: f.from + 1, Last: f.status.Revision}, f.status.Time
	f.Agent.current.Store(f.session)
	select {
	case <-sessions: // the scheduler never got to the previous one
	default:
	}
	sessions <- f.session
	if head := f.timeline.Head().Last; head < f.from && len(f.timeline.Increments) > 0 {
		f.Log.Warn("revisions were compacted before they were backed up", zap.Int64("first", head+1), zap.Int64("last", f.from))
	}
	f.Log.Info("following the cluster", zap.String("member", f.member.Endpoint), zap.Stringer("timeline", f.timeline.ID), zap.Int64("after-revision", f.from))
	batches := make(chan Batch, queuedBatches)
	go func() {
		defer close(batches)
		f.end(f.member.Watch(f.ctx, f.from+1, func(b Batch) bool { return enqueue(f.ctx, batches, b) }))
	}()
	defer f.end(nil)
	defer f.retract(ctx)
	defer f.noteIdle()
	return f.loop(ctx, stop, batches)
}

// enqueue reports whether the watch may go on. It must not after a dropped batch: a canceled stream still yields what it has buffered,
// and the last increment would have a hole.
func enqueue(ctx context.Context, batches chan<- Batch, b Batch) bool {
	select {
	case batches <- b:
		return true
	case <-ctx.Done():
		return false
	}
}

// loop ends the session when the member fails. It still stores what has arrived, since the cluster may be gone for good.
// It discards that only if it may span two histories.
func (f *follower) loop(ctx context.Context, stop <-chan struct{}, batches <-chan Batch) error {
	tick := time.NewTicker(f.Every)
	defer tick.Stop()
	beat := time.NewTicker(maxDelay / 4)
	defer beat.Stop()
	leave := func(cause error) error { // without the batches that are still queued
		f.end(cause)
		return cmp.Or(f.flush(ctx), cause)
	}
	poll := func() error {
		err := f.poll()
		if errors.Is(err, errDiverged) {
			return leave(err)
		} else if err != nil {
			f.end(err)
		}
		return nil
	}
	for f.due = true; ; {
		if f.due && f.open.revision == 0 && f.complete.revision >= f.target.Revision {
			if err := f.flush(ctx); err != nil || stop == nil {
				return err
			}
			f.storedUpTo.Store(new(f.target.Time))
			if f.due = false; f.restorable.Load() {
				setTime(f.Metrics.lastIncrement, f.target.Time)
			}
		}
		var err error
		select {
		case b, ok := <-batches:
			if !ok {
				return cmp.Or(f.flush(ctx), context.Cause(f.ctx))
			}
			if f.open.revision == 0 {
				if err := f.witness.admit(ctx); err != nil {
					return leave(err)
				}
			}
			err = f.add(ctx, b)
		case <-stop:
			stop, f.due = nil, false // the last target is the current revision
			err = poll()
		case <-beat.C:
			f.checkDelay()
		case <-tick.C:
			if f.due && time.Since(f.target.Time) > maxDelay {
				f.markLate()
			}
			if f.due && f.open.revision == 0 { // the watch lags
				err = f.flush(ctx)
			}
			if err == nil {
				err = poll()
			}
		}
		if err != nil {
			return err
		}
	}
}

// poll checks that the member and its watch work and the history is the same,
// and sets the next target unless the last one is still ahead.
func (f *follower) poll() error {
	if f.due && time.Since(f.active) > stallTimeout {
		return fmt.Errorf("%s: the watch has been stuck at revision %d for %v", f.member.Endpoint, f.complete.revision, stallTimeout)
	}
	status, err := f.member.Status(f.ctx)
	if err == nil {
		err = f.confirm(f.ctx, f.trail.Load())
	}
	if err == nil && status.Revision == f.complete.revision {
		f.idle = status
	}
	if err == nil && !f.due {
		f.target, f.due, f.active = status, true, time.Now()
	}
	return err
}

func (f *follower) add(ctx context.Context, b Batch) error {
	f.checkDelay()
	received := stamp()
	f.active = time.Now()
	f.witness.accept(b)
	for _, c := range b.Changes {
		if c.Revision != f.open.revision {
			if err := f.closeRevision(ctx); err != nil {
				return err
			}
			f.open = position{revision: c.Revision, received: received}
		}
		f.writer.Add(c.Row, received)
		f.open.digest.Add(c.Value)
		f.leases.add(c.Lease)
	}
	if b.Partial {
		return nil
	}
	return f.closeRevision(ctx)
}

func (f *follower) closeRevision(ctx context.Context) error {
	if f.open.revision == 0 {
		return nil
	}
	if f.complete, f.open = f.open, (position{}); f.writer.RawBytes() < maxIncrementBytes {
		return nil
	}
	return f.flush(ctx)
}

// flush stores the complete revisions, and retries until that succeeds. Only a session's last flush may cut off an open revision.
func (f *follower) flush(ctx context.Context) error {
	first, last := f.stored.Load()+1, f.complete.revision
	if last < first {
		return nil
	}
	data, err := f.writer.Finish(f.leases.finish())
	if err != nil {
		return err
	}
	inc, err := f.Archive.Seal(f.timeline.ID, catalog.NewEntry(f.complete.received, first, last), data)
	if err != nil {
		return err
	}
	inc.RaftIndex, inc.Digest, inc.QuotaBytes = f.target.RaftIndex, f.complete.digest, f.target.QuotaBytes
	inc.Late = f.lateIn(first, last)
	doubt, err := f.witness.attest(&inc.Manifest, last, f.target.Bytes)
	if err != nil {
		return err
	}
	for retry := backoff(0); ; {
		if err = f.Archive.Put(ctx, inc); err == nil {
			break
		}
		if !f.makeRoom(ctx, f.session, err) && f.fatal(err) {
			return err
		}
		if f.report(opIncrement, err); sleep.For(ctx, retry.next(min(f.Every, maxFollowBackoff))) != nil {
			return err
		}
	}
	if f.startUnproven() {
		f.tentative = append(f.tentative, inc.Entry)
	}
	if f.stored.Store(last); doubt != nil {
		f.unproven.Store(doubt)
	}
	f.active = time.Now()
	f.Metrics.uploaded.WithLabelValues(opIncrement).Add(float64(inc.Bytes))
	if f.restorable.Load() {
		f.working.Store(true)
		f.Metrics.revision.Set(float64(last))
	}
	return nil
}
