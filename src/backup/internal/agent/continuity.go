package agent

/*
A cluster that is restored, rolled back or wiped reuses revisions, and may keep its ID, its raft term and even its last rows. Increments
of the new history must never extend the old one. A hash of the whole store settles the question, but the member reads its database
for it, and a compaction makes earlier hashes incomparable. So there are several checks:

  - A session resumes where the stored history ends, unless the cluster contradicts the last manifest. If their hashes are not
    comparable, the session is unproven. Increments go on, while the scheduler restores the stored history and compares its hash. It
    begins a new timeline if that differs, and makes a full copy if it cannot tell.
  - Behind a proxy, the history can change within a session. That interrupts the watch for a moment, so after every pause the
    follower reads the last changed keys again before it accepts more. It does the same for each increment and each full copy.
  - Each increment records the rows that it follows, and the hashes that the session has obtained: one at its start, one after a pause
    that could not be confirmed, and others as often as they are cheap. A restore verifies them, whatever the writers concluded.
*/

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/increment"
)

const (
	// suspectPause is shorter than a member's restart.
	suspectPause = 50 * time.Millisecond
	// confirmGrace is how long the changes of a watch that has ended may wait for their confirmation.
	confirmGrace = time.Second

	// etcd delays writes while it computes a hash. So routine hashes are for small databases, and cost about 1% of a CPU.
	maxRoutineHashBytes       = 32 << 20
	routineHashBytesPerSecond = 2 << 20
)

// A witness gathers the evidence that the increments of a session belong to one history.
type witness struct {
	*session
	arrived     time.Time        // when the last batch was accepted
	current     Trail            // up to that batch
	flushed     *Trail           // at the last increment
	follows     increment.Digest // of the last stored revision
	hash        *catalog.Hash    // the last one obtained, or nil
	hashed      time.Time
	checkpoints []catalog.Hash // for the next increment
	unconfirmed bool           // a pause since hash could not be confirmed
	compacted   int64          // the member's compact revision, as last seen
}

func newWitness(s *session) *witness {
	w := &witness{session: s, current: *s.trail.Load(), flushed: s.trail.Load(), follows: s.fromDigest, hash: s.fromHash, hashed: time.Now()}
	if w.hash != nil {
		w.checkpoints = []catalog.Hash{*w.hash}
	}
	return w
}

// admit checks the history before a batch that starts a revision is accepted. ctx outlasts the session.
func (w *witness) admit(ctx context.Context) error {
	if time.Since(w.arrived) < suspectPause {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.ctx, func() { time.AfterFunc(confirmGrace, cancel) })()
	err := w.member.Confirm(ctx, w.current)
	switch {
	case errors.Is(err, errUnconfirmed):
		w.unconfirmed = true
	case errors.Is(err, context.Canceled) && w.ctx.Err() != nil:
		return context.Cause(w.ctx)
	default:
		return err
	}
	return nil
}

// accept notes a batch that was admitted.
func (w *witness) accept(b Batch) {
	if w.arrived, w.current = time.Now(), w.current.Extend(b.Changes); !b.Partial {
		w.trail.Store(new(w.current))
	}
}

// attest completes the manifest of the increment up to last. It fails only if the increment may span two histories: what has arrived
// from a cluster that is lost must still be stored. If doubt is not nil, the scheduler has to verify it once the increment is stored.
func (w *witness) attest(m *catalog.Manifest, last int64, databaseBytes int64) (doubt *catalog.Hash, err error) {
	ended := context.Cause(w.ctx)
	if err = ended; err == nil {
		err = w.confirm(w.ctx, w.flushed)
	}
	cheap := databaseBytes <= maxRoutineHashBytes && time.Since(w.hashed).Seconds()*routineHashBytesPerSecond >= float64(databaseBytes)
	if err == nil {
		w.compacted, err = w.member.CompactRevision(w.ctx, w.compacted, last)
	}
	if err == nil && (cheap || w.unconfirmed) {
		doubt, err = w.checkpoint(last)
	}
	if errors.Is(err, errDiverged) && !errors.Is(ended, errLostEnd) {
		return nil, err
	}
	m.CompactRevision = w.compacted
	m.Continuity = catalog.Continuity{Follows: w.follows, Checkpoints: w.checkpoints, Unproven: w.unconfirmed || doubt != nil || w.unproven.Load() != nil}
	w.follows, w.checkpoints, w.flushed = m.Digest, nil, w.trail.Load()
	return doubt, nil
}

// checkpoint obtains the hash at a revision, and then checks that the previous one still holds.
func (w *witness) checkpoint(revision int64) (doubt *catalog.Hash, err error) {
	hash, err := w.member.Hash(w.ctx, revision)
	if w.hashed = time.Now(); err != nil {
		return nil, err
	}
	previous := w.hash
	if w.unconfirmed {
		doubt = hash
	}
	w.hash, w.checkpoints, w.unconfirmed = hash, append(w.checkpoints, *hash), false
	if previous == nil || previous.CompactRevision != hash.CompactRevision {
		return doubt, nil
	}
	again, err := w.member.Hash(w.ctx, previous.Revision)
	switch {
	case !previous.Comparable(again):
		return doubt, err
	case previous.Value != again.Value:
		return nil, fmt.Errorf("%s: %w: its hash at revision %d has changed", w.member.Endpoint, errDiverged, previous.Revision)
	}
	return nil, nil
}

func (s *session) startUnproven() bool { return s.fromHash != nil && s.unproven.Load() == s.fromHash }

// retract deletes the increments of a session that has turned out not to continue its timeline. No restore would accept them, and
// they would hide the timeline's real end.
func (f *follower) retract(ctx context.Context) {
	if !f.hasLeft(f.timeline.ID) || !f.startUnproven() {
		return
	}
	if _, err := f.Archive.Delete(ctx, f.timeline.ID, nil, f.tentative); err != nil {
		f.Log.Info("kept increments that do not continue their timeline", zap.Stringer("timeline", f.timeline.ID), zap.Error(err))
	}
}

// hasLeft reports whether a trial restore has shown that the cluster does not continue a timeline.
func (a *Agent) hasLeft(id catalog.TimelineID) bool {
	abandoned := a.abandoned.Load()
	return abandoned != nil && *abandoned == id
}

// prove settles an unproven session with a trial restore. If that is inconclusive, a full copy becomes due.
func (s *scheduler) prove(ctx context.Context) error {
	hash, began := s.session.unproven.Load(), time.Now()
	if hash == nil || hash == s.unprovable || began.Before(s.rested) {
		return nil
	}
	if err := s.reload(ctx); err != nil {
		return err
	}
	proven, differs := s.compareStored(ctx, hash)
	switch s.rested = time.Now().Add(restFactor * time.Since(began)); {
	case proven:
		s.session.unproven.CompareAndSwap(hash, nil)
	case differs:
		s.abandoned.Store(new(s.timeline.ID))
		s.session.end(fmt.Errorf("%w: its hash at revision %d differs from the backups'", errDiverged, hash.Revision))
	default:
		s.unprovable = hash
	}
	return nil
}

func (s *scheduler) compareStored(ctx context.Context, hash *catalog.Hash) (proven, differs bool) {
	c := s.newest()
	if c == nil || c.Damaged() {
		return false, false
	}
	if c.Last > hash.Revision { // the newest state no longer depends on it
		return true, false
	}
	p, err := s.timeline.Plan(c, hash.Revision)
	if err == nil {
		job := s.job(p, hash)
		v, verifyErr := job.Verify(ctx, s.TempDir)
		if err = verifyErr; job.Result.Differs { // the backups are intact, so there is no failure to record
			return false, true
		} else if err == nil {
			err, proven = s.record(ctx, job, v), v.Compared && v.Error == ""
		}
	}
	if !proven {
		s.Log.Info("could not verify that the cluster continues the backups", zap.Int64("revision", hash.Revision), zap.Error(err))
	}
	return proven, false
}
