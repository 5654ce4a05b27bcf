package repair

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"

	"quoin.dev/pkg/sleep"
	"quoin.dev/storage/wal"
)

// This file reads the database and the WAL back from the disk in the background, and heals damage to the WAL.
//
// Requests verify only the pages that they touch, usually in the page cache, and nothing reads the WAL before a restart. A scrub finds
// damage while the peers, or the member's own memory, still have the data.

const (
	// The pace of a pass. The WAL is slower because its records are decoded, and because it shares a file with the writer.
	databaseBytesPerSecond = 8 << 20
	walBytesPerSecond      = 4 << 20

	// The first pass begins firstDelay after the start, plus a part of firstSpread that depends on the member.
	firstDelay, firstSpread = 5 * time.Minute, 10 * time.Minute

	// Pauses between attempts to heal the WAL.
	firstPause, longestPause = 50 * time.Millisecond, 5 * time.Second
	// noSpacePause is long, because a failing allocation may take all free space for a moment.
	noSpacePause = time.Minute
)

// WAL is the part of wal.WAL that a Scrubber uses.
type WAL interface {
	Scrub(pace func(bytes int) error) error
	Cut() (first uint64, err error)
	Marked(minIndex uint64) bool
	Obsolete(minIndex uint64) ([]string, error)
}

// Scrubber checks the files of one member. The exported fields are its dependencies.
type Scrubber struct {
	ID uint64
	// Interval is the time between two passes. 0 disables them.
	Interval time.Duration
	Logger   *zap.Logger
	Repairs  *Tracker
	// Database makes one pass over the database.
	Database func(ctx context.Context, bytesPerSecond int64) error
	WAL      WAL
	// Snapshot adds an entry to the raft log and begins a snapshot.
	Snapshot func(context.Context) error
	// Admit returns an error if no further repair is allowed. SetAside moves segments away and counts a repair.
	Admit    func(*damage.Error) error
	SetAside func(found *damage.Error, paths []string) error
	// Fatal stops the member.
	Fatal func(error)
}

// Run scrubs until ctx ends or the member must stop.
func (s *Scrubber) Run(ctx context.Context) {
	if s.Interval == 0 {
		return
	}
	first := min(s.Interval, firstDelay+time.Duration(s.ID%1000)*(firstSpread/1000))
	for wait := first; sleep.For(ctx, wait) == nil; wait = s.Interval {
		if err := s.Pass(ctx); err != nil {
			s.Fatal(err)
			return
		}
	}
}

// Pass checks the WAL and then the database. It returns an error if the member must stop.
//
// The WAL comes first, because damage to the database restarts the member, which then needs its WAL.
func (s *Scrubber) Pass(ctx context.Context) error {
	scrubWAL := func() error {
		return s.WAL.Scrub(func(bytes int) error { return sleep.For(ctx, time.Duration(bytes)*time.Second/walBytesPerSecond) })
	}
	if found := s.check(ctx, damage.WAL, scrubWAL); found != nil {
		if err := s.heal(ctx, found); err != nil && ctx.Err() == nil {
			return err
		}
		if again := s.check(ctx, damage.WAL, scrubWAL); again != nil {
			s.Logger.Error("the WAL is damaged again; the next scrub repairs it. Replace the disk", zap.String("finding", again.Finding()))
		}
	}
	if found := s.check(ctx, damage.Database, func() error { return s.Database(ctx, databaseBytesPerSecond) }); found != nil {
		return found
	}
	return nil
}

// check runs one pass and returns the damage that it finds.
func (s *Scrubber) check(ctx context.Context, kind damage.Kind, pass func() error) *damage.Error {
	if ctx.Err() != nil {
		return nil
	}
	begun := time.Now()
	switch err := pass(); {
	case err == nil:
		s.Repairs.Scrubbed(kind)
		s.Logger.Info("scrub found no damage", zap.String("kind", string(kind)), zap.Duration("took", time.Since(begun)))
	case damage.As(err) != nil:
		return damage.As(err)
	case ctx.Err() == nil:
		s.Logger.Warn("failed to finish a scrub; retrying at the next interval", zap.String("kind", string(kind)), zap.Error(err))
	}
	return nil
}

// heal makes all current segments obsolete and sets them aside. The state and the log are in memory, so it needs no peer's data.
// A crash before the snapshot leaves the damage for the next start to find.
func (s *Scrubber) heal(ctx context.Context, found *damage.Error) error {
	s.Logger.Error("scrub found damage in the WAL; replacing it with a snapshot and a new segment", zap.String("finding", found.Finding()))
	s.Repairs.Found(found)
	s.Repairs.Update(func(p *Progress) { p.WaitingFor = "a snapshot that replaces the damaged part of the WAL" })
	first, err := s.WAL.Cut()
	for ; errors.Is(err, wal.ErrNoSpace); first, err = s.WAL.Cut() {
		s.Logger.Warn("not enough disk space to repair the WAL; free some, and do not restart this member", zap.Error(err))
		if err := sleep.For(ctx, min(s.Interval, noSpacePause)); err != nil {
			return err
		}
	}
	if err != nil {
		return err
	}
	for pause := firstPause; !s.WAL.Marked(first); pause = min(2*pause, longestPause) {
		if err := s.Snapshot(ctx); err != nil && ctx.Err() == nil {
			s.Logger.Warn("cannot take the snapshot that repairs the WAL yet; do not restart this member", zap.Error(err))
		}
		if err := sleep.For(ctx, pause); err != nil {
			return err
		}
	}
	paths, err := s.WAL.Obsolete(first)
	if err != nil {
		return err
	}
	// The limit applies only now: stopping earlier would discard the only intact copy of a single member's newest writes.
	refused := *found
	refused.NextStep = "A snapshot has replaced the damaged records, so no data is lost"
	if err := s.Admit(&refused); err != nil {
		return err
	}
	if len(paths) == 0 {
		s.Logger.Info("the damaged WAL segments have already been purged")
	} else if err := s.SetAside(found, paths); err != nil {
		s.Logger.Warn("failed to move damaged WAL segments aside; the member no longer needs them", zap.Error(err))
	}
	s.Repairs.Repaired()
	return nil
}
