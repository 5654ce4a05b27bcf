package sim

import (
	"io/fs"
	"slices"
	"syscall"
	"time"

	"quoin.dev/pkg/rare"
	"quoin.dev/pkg/vfs"
)

// largeSyncBytes is the size from which a sync of the WAL counts as large.
const largeSyncBytes = 256 << 10

var (
	rareLargeSync  = rare.New("sim: a throttled disk synced more than 256 KiB of a WAL file at once")
	rareSyncQueued = rare.New("sim: a sync waited for a second behind those of other files on a throttled disk")
)

// throttle limits the bandwidth of a disk. Writes go to the page cache at once. A sync transfers what was written to its file since the
// last one, after the syncs of all other files that began earlier.
type throttle struct {
	bytesPerSecond int64
	busyUntil      time.Time
	ended          chan struct{}
}

// throttle starts a throttle. Its end also completes the transfers in progress. Throttles may overlap.
func (d *disk) throttle(bytesPerSecond int64) (end func()) {
	t := &throttle{bytesPerSecond: bytesPerSecond, ended: make(chan struct{})}
	d.throttles = append(d.throttles, t)
	return func() {
		d.throttles = slices.DeleteFunc(slices.Clone(d.throttles), func(other *throttle) bool { return other == t })
		close(t.ended)
	}
}

// transfer takes as long as the disk needs to store some bytes.
func (d *disk) transfer(bytes int64) {
	for _, t := range d.throttles {
		rareSyncQueued.ReachIf(time.Until(t.busyUntil) >= time.Second)
		queued := max(0, time.Until(t.busyUntil))
		t.busyUntil = time.Now().Add(queued + time.Duration(bytes)*time.Second/time.Duration(t.bytesPerSecond))
		select {
		case <-t.ended:
		case <-time.After(time.Until(t.busyUntil)):
		}
	}
}

// growth returns the bytes that were appended to a real file since the last call. Only pwrite is intercepted, and other files just grow.
func (d *disk) growth(fd int) int64 {
	var stat syscall.Stat_t
	must(syscall.Fstat(fd, &stat))
	grown := max(0, stat.Size-d.syncedSizes[stat.Ino])
	d.syncedSizes[stat.Ino] = stat.Size
	return grown
}

// throttled subjects the files of the WAL to the throttles of a disk.
type throttled struct {
	vfs.FS
	disk *disk
}

func (t throttled) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := t.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &throttledFile{File: f, disk: t.disk}, nil
}

type throttledFile struct {
	vfs.File
	disk          *disk
	unsyncedBytes int64
}

func (f *throttledFile) Write(data []byte) (int, error) {
	f.unsyncedBytes += int64(len(data))
	return f.File.Write(data)
}

func (f *throttledFile) WriteAt(data []byte, offset int64) (int, error) {
	f.unsyncedBytes += int64(len(data))
	return f.File.WriteAt(data, offset)
}

func (f *throttledFile) Sync() error {
	f.transfer()
	return f.File.Sync()
}

func (f *throttledFile) Datasync() error {
	f.transfer()
	return f.File.Datasync()
}

func (f *throttledFile) transfer() {
	bytes := f.unsyncedBytes
	f.unsyncedBytes = 0
	rareLargeSync.ReachIf(bytes > largeSyncBytes && len(f.disk.throttles) > 0)
	f.disk.transfer(bytes)
}
