package agent

import (
	"context"
	"math"
	"time"

	"go.uber.org/zap"

	"quoin.dev/backup/internal/catalog"
)

// A revision is dated when it arrives. That is much too late for those that were written before the session, or while the follower
// could not read its watch. The increments name those revisions, so that no restore relies on their dates. A note says until
// when the cluster was idle before them, so that a restore to an earlier time is still exact.

// maxDelay is how long the follower may neglect its watch before the revisions that wait count as late.
const maxDelay = 2 * time.Second

// checkDelay must be called several times in maxDelay, and before a batch is dated.
func (f *follower) checkDelay() {
	neglected := time.Since(f.attentive) > maxDelay
	f.attentive = time.Now()
	if neglected {
		f.markLate()
	}
}

// markLate marks all revisions that the cluster has reached, and that have not arrived yet.
func (f *follower) markLate() {
	status, err := f.member.Status(f.ctx)
	if err != nil {
		f.end(err)
		status.Revision = math.MaxInt64 // what is still queued
	}
	if next := max(f.complete.revision, f.open.revision) + 1; status.Revision >= next {
		if f.late.Last <= f.stored.Load() {
			f.late.First = next
			f.noteIdle()
		}
		f.late.Last = status.Revision
	}
}

// noteIdle records the last poll, unless a write has arrived since. It gives up quickly: without the note, a restore only refuses
// more times.
func (f *follower) noteIdle() {
	idle := f.idle
	f.idle = Status{}
	if idle.Revision != f.complete.revision || !f.restorable.Load() || f.startUnproven() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(f.ctx), maxDelay)
	defer cancel()
	if err := f.Archive.NoteIdle(ctx, f.timeline.ID, idle.Revision, idle.Time); err != nil {
		f.Log.Info("could not record until when the cluster was idle", zap.Error(err))
	}
}

// lateIn returns Manifest.Late for an increment.
func (f *follower) lateIn(first, last int64) catalog.Span {
	late := f.late
	if late.Last == math.MaxInt64 {
		late.Last = last
	}
	if max(late.First, first) > min(late.Last, last) {
		return catalog.Span{}
	}
	return late
}
