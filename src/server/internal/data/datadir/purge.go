package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"syscall"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/sleep"
	"quoin.dev/pkg/vfs"

	"quoin.dev/storage/wal"
)

const (
	// purgeInterval is how often obsolete files are deleted. extraInterval replaces it while extra segments may have to give way.
	purgeInterval, extraInterval = 30 * time.Second, time.Second
	// minKept files of each kind stay, because startup may not trust the newest one yet.
	minKept = 2
	// lowSegments is the free space, in WAL segments, below which obsolete segments give way although --max-wals covers them.
	lowSegments = 4
	// brokenSuffix marks the copies of torn segments, and unreadable snapshots.
	brokenSuffix = ".broken"
)

// Needed is the part of the WAL that stays beyond --max-wals for other members.
type Needed struct {
	Index     uint64 // of the oldest entry
	MaxBytes  int64  // of the extra segments
	FreeBytes int64  // that they must leave on the disk
}

// Purge deletes obsolete WAL segments and snapshots beyond --max-wals and --max-snapshots, until ctx ends.
func (d *Dir) Purge(ctx context.Context, needed func() Needed) {
	for {
		interval := purgeInterval
		if d.ExtraWALBytes() > 0 {
			interval = extraInterval
		}
		if sleep.For(ctx, interval) != nil {
			return
		}
		d.PurgeWAL(needed())
		d.purgeSnapshots(0)
	}
}

// PurgeSnapshotsAtStart deletes obsolete snapshot files, but not the one that the member starts from. Crashes may have left any number
// of newer ones that the WAL does not record.
func (d *Dir) PurgeSnapshotsAtStart() {
	entries, err := d.FS.ReadDir(d.Config.SnapDir())
	if err != nil {
		d.logPurge(d.Config.SnapDir(), ".snap", nil, err)
		return
	}
	meta, newer := d.Snapshot.GetMetadata(), 0
	current := fmt.Sprintf("%016x-%016x.snap", meta.GetTerm(), meta.GetIndex())
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".snap" && e.Name() > current {
			newer++
		}
	}
	d.purgeSnapshots(newer)
}

// purgeSnapshots keeps extra files beyond --max-snapshots.
func (d *Dir) purgeSnapshots(extra int) {
	keep, snapFS := int(d.Config.Storage.MaxSnapshots), d.FS
	if keep == 0 {
		return
	}
	if d.Config.Storage.UnsafeNoFsync {
		snapFS = vfs.NoSync(snapFS)
	}
	for _, suffix := range []string{".snap", ".snap.db", brokenSuffix} {
		gone, err := wal.Purge(d.Config.SnapDir(), suffix, max(keep, minKept)+extra, wal.Options{FS: snapFS})
		d.logPurge(d.Config.SnapDir(), suffix, gone, err)
	}
}

// PurgeWAL deletes obsolete segments once.
func (d *Dir) PurgeWAL(needed Needed) {
	if d.Config.Storage.MaxWALs == 0 {
		return
	}
	defer d.FreeSpace()
	d.purging.Lock()
	defer d.purging.Unlock()
	keep := wal.Retention{Segments: max(int(d.Config.Storage.MaxWALs), minKept), Index: needed.Index}
	if free, err := vfs.FreeBytes(d.Config.WALPath()); err == nil {
		keep.ExtraBytes, keep.ShortBytes = needed.MaxBytes, max(needed.FreeBytes-free, 0)
	}
	gone, extraBytes, err := d.WAL.PurgeSegments(keep)
	d.extraWALBytes.Store(extraBytes)
	d.logPurge(d.Config.WALPath(), ".wal", gone, err)
	gone, err = wal.Purge(d.Config.WALPath(), brokenSuffix, minKept, d.WALOptions)
	d.logPurge(d.Config.WALPath(), brokenSuffix, gone, err)
}

// FreeSpace deletes the obsolete WAL segments that a nearly full disk cannot afford, unless --max-wals is 0.
func (d *Dir) FreeSpace() {
	if d.Config.Storage.MaxWALs == 0 || d.shortBytes() == 0 { // A snapshot should not wait for another purge without need.
		return
	}
	d.purging.Lock()
	defer d.purging.Unlock()
	gone, _, err := d.WAL.PurgeSegments(wal.Retention{ExtraBytes: math.MaxInt64, ShortBytes: d.shortBytes()})
	if len(gone) > 0 {
		d.Logger.Info("keeping fewer WAL segments than --max-wals because the disk is nearly full")
	}
	d.logPurge(d.Config.WALPath(), ".wal", gone, err)
}

// shortBytes returns how much the WAL's disk lacks of lowSegments, or 0 if that is unknown.
func (d *Dir) shortBytes() int64 {
	free, err := vfs.FreeBytes(d.Config.WALPath())
	if err != nil {
		return 0
	}
	return max(lowSegments*cmp.Or(d.WALOptions.SegmentBytes, wal.DefaultSegmentBytes)-free, 0)
}

// retryIfFull repeats a step of the start that has failed on a full disk, after deleting what the start does not need. Even overwriting a
// page takes space on a copy-on-write file system. The step must take a lock that a running member would hold.
func (d *Dir) retryIfFull(step func() error) error {
	if err := step(); !isFull(err) {
		return err
	}
	gone, err := d.Snaps.RemoveTemporary()
	d.logPurge(d.Config.SnapDir(), "", gone, err)
	d.removeUnclaimed()
	wal.RemoveSpares(d.Config.WALPath(), d.WALOptions)
	if p := d.found.Preview; p != nil && d.Config.Storage.MaxWALs > 0 {
		gone, err = p.PurgeOlder(d.WALOptions)
		d.logPurge(d.Config.WALPath(), ".wal", gone, err)
	}
	d.syncDeletions()
	d.ReleaseFiles()
	d.syncDeletions()
	return step()
}

// syncDeletions is for btrfs, which reuses space only after a commit. The next write reports any lasting error.
func (d *Dir) syncDeletions() {
	_, _ = d.FS.SyncDir(d.Config.SnapDir()), d.WALOptions.FS.SyncDir(d.Config.WALPath())
}

// removeUnclaimed deletes the databases of snapshots that were received but never saved. An interrupted installation must be complete.
func (d *Dir) removeUnclaimed() {
	gone, err := d.Snaps.RemoveUnclaimedDBs()
	d.logPurge(d.Config.SnapDir(), ".snap.db", gone, err)
}

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// ExtraWALBytes returns the size of the segments that the last purge kept for other members.
func (d *Dir) ExtraWALBytes() int64 { return d.extraWALBytes.Load() }

func (d *Dir) logPurge(dir, suffix string, gone []string, err error) {
	if err != nil {
		d.Logger.Warn("failed to purge old WAL or snapshot files", zap.String("dir", dir), zap.String("suffix", suffix), zap.Error(err))
	}
	for _, name := range gone {
		d.Logger.Info("purged", zap.String("path", filepath.Join(dir, name)))
	}
}
