package datadir

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/sleep"
	"quoin.dev/server/config"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/stopped"
)

// releasePoll is how soon a member notices that its predecessor has exited.
const releasePoll = 100 * time.Millisecond

// Lock makes a member the owner of its data directory for a whole run. The locks of the WAL and the database do not, because a repair
// closes and moves those files. It locks the directory itself, and so adds no file. etcd, quoinutl and releases up to 0.6.0 lock only
// the files. A Lock belongs to one goroutine at a time.
type Lock struct {
	Config    *config.Config
	Logger    *zap.Logger
	FS, WALFS vfs.FS

	dir    vfs.File // nil unless it is locked
	warned bool
}

// IsLocked reports whether err means that another process uses the directory.
func IsLocked(err error) bool {
	return errors.Is(err, vfs.ErrLocked) || errors.Is(err, backend.ErrLocked)
}

// Take locks the directory, and fails only if it has another owner. Open takes a directory that is still missing. One that cannot be
// locked, as on Windows, has only the locks of its files.
func (l *Lock) Take() (err error) {
	if l.dir != nil {
		return nil
	}
	if l.dir, err = vfs.LockDir(l.FS, l.Config.DataDir); IsLocked(err) {
		return err
	}
	return nil
}

// TakeUnused is Take, and also fails if a process has locked the files.
func (l *Lock) TakeUnused() error {
	if err := l.Take(); err != nil {
		return err
	}
	// The WAL comes first: a running member unlocks its database for a moment when it installs a snapshot.
	if err := newSurvey(l.Config, nil, l.WALFS).checkUnlocked(); err != nil {
		return err
	}
	if _, err := stopped.ReadDatabase(dbPath(l.Config), time.Millisecond); IsLocked(err) {
		return err
	}
	return nil
}

// Await is for a start that has failed on a lock. It returns when TakeUnused has succeeded. Error: that of ctx.
func (l *Lock) Await(ctx context.Context) error {
	if !l.warned {
		l.warned = true
		l.Logger.Warn("waiting for another process to release the data directory; stop that process, or use another --data-dir",
			zap.String("data-dir", l.Config.DataDir))
	}
	for {
		if err := sleep.For(ctx, releasePoll); err != nil {
			return fmt.Errorf("member: wait for another process to release %s: %w", l.Config.DataDir, err)
		}
		if l.TakeUnused() == nil {
			return nil
		}
	}
}

// Release unlocks the directory. It does nothing if l is nil or not taken.
func (l *Lock) Release() {
	if l != nil && l.dir != nil {
		_ = l.dir.Close() // nothing was written
		l.dir = nil
	}
}
