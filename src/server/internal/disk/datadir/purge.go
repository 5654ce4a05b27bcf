package datadir

import (
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/wal"
)

// purgeInterval is how often obsolete files are deleted.
const purgeInterval = 30 * time.Second

// Purge deletes obsolete WAL segments and snapshots beyond --max-wals and --max-snapshots, until stop is closed.
func (d *Dir) Purge(stop <-chan struct{}) {
	ticker := time.NewTicker(purgeInterval)
	defer ticker.Stop()
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
		}
		for _, p := range []struct {
			dir, suffix string
			keep        uint
		}{
			{d.Config.WALPath(), ".wal", d.Config.Storage.MaxWALs},
			{d.Config.SnapDir(), ".snap", d.Config.Storage.MaxSnapshots},
			{d.Config.SnapDir(), ".snap.db", d.Config.Storage.MaxSnapshots},
		} {
			if p.keep == 0 {
				continue
			}
			// Keep at least two: startup may not trust the newest one yet.
			gone, err := wal.Purge(p.dir, p.suffix, max(int(p.keep), 2), d.WALOptions)
			if err != nil {
				d.Logger.Warn("failed to purge old WAL or snapshot files",
					zap.String("dir", p.dir), zap.String("suffix", p.suffix), zap.Error(err))
			}
			for _, name := range gone {
				d.Logger.Info("purged", zap.String("path", filepath.Join(p.dir, name)))
			}
		}
	}
}
