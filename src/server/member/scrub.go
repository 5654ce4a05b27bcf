package member

import (
	"context"
	"time"

	"quoin.dev/pkg/damage"

	"quoin.dev/server/internal/safety/repair"
	"quoin.dev/storage/backend"
)

// boundInterval is how far the WAL's record of its synced position may lag behind after a power loss.
const boundInterval = time.Second

func (m *Member) newScrubber() *repair.Scrubber {
	return &repair.Scrubber{
		ID: m.id, Interval: m.cfg.Storage.ScrubInterval, Logger: m.logger, Repairs: m.repairs, WAL: m.dir.WAL,
		Database: func(ctx context.Context, bytesPerSecond int64) error {
			return m.store.WithBackend(func(b *backend.Backend) error { return b.Scrub(ctx, bytesPerSecond) })
		},
		Snapshot: func(ctx context.Context) error {
			m.snapshots.Force()
			return m.appendNoOp(ctx)
		},
		Admit: m.aside.Admit,
		SetAside: func(found *damage.Error, paths []string) error {
			return m.aside.Keep(found, m.dir.WALOptions.FS, paths...)
		},
		Fatal: m.fatal,
	}
}

// runScrub implements --scrub-interval. It waits until the member is ready, which ends any repair from before the start.
func (m *Member) runScrub() {
	if ctx := m.stopper.Context(); m.stopper.Await(ctx, m.ready) == nil {
		m.newScrubber().Run(ctx)
	}
}

func (m *Member) syncWALBound() {
	for m.stopper.Sleep(boundInterval) {
		if err := m.dir.WAL.SyncBound(); err != nil {
			m.fatal(err)
			return
		}
	}
}
