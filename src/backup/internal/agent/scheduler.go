package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"quoin.dev/backup/internal/archive"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/keyring"
	"quoin.dev/backup/internal/objstore"
)

const (
	// After a full copy, changes of users, leases or alarms wait restFactor times as long as it took.
	restFactor = 4
	// maxFullBackoff bounds the pause after a full copy that could not be made.
	maxFullBackoff = 5 * time.Minute
)

// A scheduler decides when to make, verify and delete full copies. It reloads the timeline before it makes one, so that two processes
// share the work instead of doubling it.
type scheduler struct {
	*Agent
	session  *session
	timeline *catalog.Timeline // its end, as last loaded

	full, verification retry
	replacement        retry         // of a copy that failed verification: whatever damaged it may damage every copy
	copied             time.Time     // when this process began its last copy
	rested             time.Time     // when changes may cause the next copy, or a doubt the next trial restore
	leasesCompared     time.Time     // when the leases last matched the newest copy
	settled            catalog.Entry // the last copy whose increments were verified and whose predecessors were pruned
	made               catalog.Entry // the last copy of this process
	unprovable         *catalog.Hash // a trial restore could not settle it
}

// retry holds back an operation that has failed.
type retry struct {
	backoff
	at time.Time
}

func (r *retry) ready() bool              { return time.Now().After(r.at) }
func (r *retry) fail(limit time.Duration) { r.at = time.Now().Add(r.next(limit)) }

func (s *scheduler) run(ctx context.Context, sessions <-chan *session) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case s.session = <-sessions:
			s.timeline = s.session.timeline
		case <-time.After(min(s.Every, s.FullEvery)):
		}
		if s.session == nil {
			continue
		}
		if s.observe(); s.session.ctx.Err() == nil && s.full.ready() {
			switch err := s.copyIfDue(ctx); {
			case err == nil:
				s.full = retry{}
			case s.fatal(err):
				return err
			case ctx.Err() == nil && s.session.ctx.Err() == nil: // the follower reports why a session has ended
				s.report(opFull, err)
				s.full.fail(min(s.FullEvery, maxFullBackoff))
				if errors.Is(err, errNoWrites) {
					s.session.end(err) // its watch may still work, so the follower would never leave it
				}
			}
		}
		s.verifyNewest(ctx)
		if c := s.newest(); c != nil && s.session.stored.Load() >= c.Last {
			s.settle(ctx)
		}
		s.observe()
	}
}

// newest returns the last copy with this process's keys that is, or can be, verified; or nil.
func (s *scheduler) newest() *catalog.Copy {
	ring := s.Archive.Keyring
	return s.timeline.Newest(func(c *catalog.Copy) bool {
		return c.Unreadable != nil || (slices.Equal(c.Fingerprints, ring.Keys().Fingerprints) && (c.Good() || ring.Check(c.Keys) == nil))
	})
}

func (s *scheduler) reload(ctx context.Context) error {
	cat, err := s.Archive.LoadRecent(ctx)
	if err == nil {
		s.timeline = cat.Timeline(s.timeline.ID)
		s.observe()
	}
	return err
}

// observe passes what the timeline shows to the follower and the metrics.
func (s *scheduler) observe() {
	c := s.newest()
	restorable := c != nil && !c.Damaged() && s.timeline.Reach(c).Last >= s.session.from
	if s.session.restorable.Store(restorable); restorable {
		s.Metrics.revision.Set(float64(max(c.Last, s.session.stored.Load())))
	}
	s.Metrics.observe(s.timeline)
}

func (s *scheduler) copyIfDue(ctx context.Context) error {
	if err := s.prove(ctx); err != nil || s.session.ctx.Err() != nil {
		return err
	}
	withLeases := time.Since(s.leasesCompared) >= s.LeasesEvery && time.Now().After(s.rested)
	state, err := s.session.member.State(s.session.ctx, withLeases)
	if err != nil {
		return err
	}
	if s.reason(state, withLeases) != "" {
		s.settle(ctx)
		if err := s.reload(ctx); err != nil {
			return err
		}
	}
	reason, began := s.reason(state, withLeases), time.Now()
	if reason == "" {
		if withLeases {
			s.leasesCompared = began
		}
		return nil
	}
	if c := s.newest(); c != nil && c.Entry == s.made && c.Unreadable != nil && !archive.IsDamage(c.Unreadable) && time.Since(s.copied) < s.FullEvery {
		return c.Unreadable // another copy would fare no better
	}
	s.Log.Info("starting a full copy", zap.String("reason", reason))
	doubt := s.session.unproven.Load()
	c, err := s.fullCopy(ctx, s.session, true)
	if errors.Is(err, errDiverged) {
		s.session.end(errDiverged) // the copy compared an older trail, which says nothing about the last changes
	}
	if err != nil {
		return err
	}
	s.session.unproven.CompareAndSwap(doubt, nil)
	s.made = c.Entry
	s.copied, s.leasesCompared, s.rested = began, began, time.Now().Add(restFactor*time.Since(began))
	return s.reload(ctx)
}

// reason says why a full copy is due, or returns "".
func (s *scheduler) reason(now catalog.State, withLeases bool) string {
	switch c := s.newest(); {
	case !s.replacement.ready():
		return ""
	case c == nil:
		return "there is none yet"
	case c.Damaged() || c.Failure() != nil:
		return "the last one failed verification"
	case !s.session.restorable.Load():
		return "increments are missing after the last one"
	case s.unprovable != nil && s.unprovable == s.session.unproven.Load():
		return "the cluster may not continue the last one"
	case time.Since(c.Time()).Abs() >= s.FullEvery && time.Since(s.copied) >= s.FullEvery: // a wrong clock may have dated c ahead
		return "--full-every has passed"
	case time.Now().Before(s.rested):
		return ""
	case now.AuthEnabled != c.State.AuthEnabled || now.AuthRevision != c.State.AuthRevision:
		return "users or roles have changed"
	case now.Alarms != c.State.Alarms:
		return "alarms have changed"
	case withLeases && now.Leases != c.State.Leases:
		return "leases have changed"
	}
	return ""
}

func (s *scheduler) verifyNewest(ctx context.Context) {
	c := s.newest()
	if c == nil || c.Good() || c.Damaged() || !s.verification.ready() {
		return
	}
	switch err := s.verify(ctx, &catalog.Plan{Timeline: s.timeline, Copy: c, Revision: c.Last}); {
	case err == nil:
		s.verification, s.replacement = retry{}, retry{}
	case errors.Is(err, errVerification):
		s.replacement.fail(s.FullEvery)
		fallthrough
	case ctx.Err() == nil:
		s.report(opVerify, err)
		s.verification.fail(s.FullEvery)
	}
}

// settle runs once for each good copy. It verifies the increments that lead to it, and then applies the retention policy.
func (s *scheduler) settle(ctx context.Context) {
	c := s.newest()
	if c == nil || !c.Good() || c.Entry == s.settled || !s.verification.ready() {
		return
	}
	if err := s.verifyIncrements(ctx, c.Last); err != nil && ctx.Err() == nil {
		if s.report(opVerify, err); !errors.Is(err, errVerification) && !objstore.Refused(err) {
			s.verification.fail(s.FullEvery)
			return
		}
	}
	s.settled = c.Entry
	if err := s.prune(ctx, s.timeline.ID.Cluster); err != nil && ctx.Err() == nil {
		s.report(opPrune, err)
	}
}

// verifyIncrements restores the revision of a full copy from the copy before it. The result must have the same hash.
func (s *scheduler) verifyIncrements(ctx context.Context, revision int64) error {
	if err := s.reload(ctx); err != nil {
		return err
	}
	base := s.timeline.Newest(func(c *catalog.Copy) bool { return c.Last < revision && !c.Damaged() })
	if base == nil || s.timeline.Reach(base).Last < revision ||
		slices.ContainsFunc(base.Verifications, func(v catalog.Verification) bool { return v.Last == revision }) {
		return nil
	}
	p, err := s.timeline.Plan(base, revision)
	if err == nil {
		err = s.verify(ctx, p)
	}
	if errors.Is(err, keyring.ErrNoKey) {
		s.Log.Info("skipped verifying increments without their secret key", zap.Int64("first", base.Last+1), zap.Int64("last", revision))
		return nil
	}
	return err
}
