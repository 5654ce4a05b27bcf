package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/objstore"
	"quoin.dev/backup/internal/rebuild"
)

var errVerification = errors.New("verification failed")

// verify restores a plan on trial, and records the outcome in the archive and in the plan's copy.
func (a *Agent) verify(ctx context.Context, p *catalog.Plan) error {
	job := a.job(p, p.RecordedHash())
	v, err := job.Verify(ctx, a.TempDir)
	if errors.Is(err, rebuild.ErrExpired) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("verify full copy %s: %w", p.Copy.ID(), err)
	}
	return a.record(ctx, job, v)
}

func (a *Agent) job(p *catalog.Plan, hash *catalog.Hash) *rebuild.Job {
	return &rebuild.Job{Archive: a.Archive, Plan: p, Hash: hash, MaxBytesPerSecond: a.MaxBytesPerSecond, Log: a.Log}
}

func (a *Agent) record(ctx context.Context, job *rebuild.Job, v catalog.Verification) error {
	p := job.Plan
	err := a.Archive.Record(ctx, p.Timeline.ID, v)
	if err == nil {
		p.Copy.Verifications = append(p.Copy.Verifications, v)
	}
	if v.Error != "" {
		return fmt.Errorf("%w: %s", errVerification, v.Error)
	}
	a.Log.Info("verified a restore", zap.String("copy", p.Copy.ID()), zap.Int("increments", job.Result.Increments), zap.Int64("revision", p.Revision),
		zap.Bool("hash-compared", v.Compared), zap.Duration("took", job.Result.Took))
	return err
}

// makeRoom deletes the oldest expired backups if err says that the destination is full, and reports whether to try again. It deletes
// at most one copy, since a wrong clock makes all of them look expired.
func (a *Agent) makeRoom(ctx context.Context, s *session, err error) (freed bool) {
	if !errors.Is(err, objstore.ErrFull) || len(a.Keep) == 0 {
		return false
	}
	if freed, err = a.deleteOldest(ctx, s.timeline.ID.Cluster); err != nil && ctx.Err() == nil {
		a.report(opPrune, err)
	}
	return freed
}

// deleteOldest skips what cannot be deleted, and returns the first such failure.
func (a *Agent) deleteOldest(ctx context.Context, cluster uint64) (freed bool, failure error) {
	cat, err := a.Archive.Load(ctx)
	if err != nil {
		return false, err
	}
	for _, b := range a.Keep.Expendable(cat, cluster, time.Now()) {
		_, err := a.Archive.Delete(ctx, b.Timeline, b.Copies, b.Increments)
		failure = cmp.Or(failure, err)
		if cat, err = a.Archive.Load(ctx); err != nil {
			return false, err
		}
		if !cat.Holds(b) { // Delete leaves damaged increments without an error
			a.Log.Info("deleted expired backups because the destination is full", zap.Stringer("timeline", b.Timeline),
				zap.Int("copies", len(b.Copies)), zap.Int("increments", len(b.Increments)))
			return true, failure
		}
	}
	return false, failure
}

// Retention needs all manifests. So beyond manyIncrements, it is applied only every slowPruneEvery. A full destination does not wait.
const (
	manyIncrements = 200_000
	slowPruneEvery = 24 * time.Hour
)

// prune applies the retention policy to the timelines of one cluster. Another cluster in the same place may have another policy.
func (a *Agent) prune(ctx context.Context, cluster uint64) error {
	if len(a.Keep) == 0 || time.Now().Before(a.nextPrune) {
		return nil
	}
	cat, err := a.Archive.Load(ctx)
	if err != nil {
		return err
	}
	WarnOfWrongDates(a.Log, cat.Current(cluster))
	clock := cat.Clock(cluster, time.Now())
	var failures []error
	for _, t := range cat {
		copies, increments := a.Keep.Expired(cat, t, clock)
		if len(t.Increments)-len(increments) > manyIncrements {
			a.nextPrune = time.Now().Add(slowPruneEvery)
		}
		if t.ID.Cluster != cluster {
			continue
		}
		if err := a.Archive.DeleteIdleNotes(ctx, t); err != nil {
			failures = append(failures, fmt.Errorf("delete an expired note: %w", err))
		}
		if len(copies)+len(increments) == 0 {
			continue
		}
		if failed, err := a.Archive.Delete(ctx, t.ID, copies, increments); err != nil {
			failures = append(failures, fmt.Errorf("%d of %d expired backups could not be deleted; the first: %w", failed, len(copies)+len(increments), err))
			continue
		}
		a.Log.Info("deleted expired backups", zap.Stringer("timeline", t.ID), zap.Int("copies", len(copies)), zap.Int("increments", len(increments)))
	}
	return errors.Join(failures...)
}

// WarnOfWrongDates logs a warning if a timeline shows that a clock is or was wrong.
func WarnOfWrongDates(log *zap.Logger, t *catalog.Timeline) {
	if e, found := t.Misdated(time.Now()); found {
		log.Warn("a backup is dated in the future or out of order; check the clocks", zap.Int64("revision", e.Last), zap.Time("date", e.Time()))
	}
}
