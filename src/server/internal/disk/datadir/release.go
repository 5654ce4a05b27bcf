package datadir

import (
	"context"
	"errors"
	"time"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/sleep"
	"quoin.dev/storage/backend"
)

// releasePoll is how soon a member notices that its predecessor has exited.
const releasePoll = 100 * time.Millisecond

// AwaitRelease is for a start that has failed on a lock. It returns when another attempt is worthwhile. Error: that of ctx.
func AwaitRelease(ctx context.Context, cfg *config.Config, walFS vfs.FS) error {
	s := &survey{cfg: cfg, walFS: walFS}
	for {
		if err := sleep.For(ctx, releasePoll); err != nil {
			return err
		}
		// The WAL comes first: a running member unlocks its database for a moment when it installs a snapshot.
		if s.checkUnlocked() != nil {
			continue
		}
		if _, err := readDatabase(dbPath(cfg), time.Millisecond); !errors.Is(err, backend.ErrLocked) {
			return nil
		}
	}
}
