package backend

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"quoin.dev/pkg/vfs"
)

// scratchPrefix is the name prefix of temporary files. The next start removes them.
const scratchPrefix = "db.tmp."

// linkedScratchInfix follows the name of a link's target instead. That directory may hold other members' and users' files.
const linkedScratchInfix = ".quoin-tmp."

// A copy must leave a fraction of its size free on the disk, at most maxReserveBytes. The database keeps growing during the copy,
// and the WAL must not run out of space because of it. The WAL has preallocated its next segment, which outlasts a small copy.
const (
	reserveDivisor  = 4 // a quarter
	maxReserveBytes = 256 << 20
)

var errNoSpace = errors.New("not enough free disk space")

// FreeBytes returns the space that this process can still use on the disk that holds dir.
func FreeBytes(dir string) (int64, error) { return vfs.FreeBytes(dir) }

// checkFreeSpace returns an error unless the database's disk has space for the remainder of a copy of the given size.
func (o Options) checkFreeSpace(size, copied int64) error {
	free, err := o.FreeBytes(filepath.Dir(Target(o.Path)))
	if err != nil {
		return fmt.Errorf("get the free disk space: %w", err)
	}
	if need := copyNeeds(size, copied); free < need {
		return fmt.Errorf("%w: %d MiB are needed, %d MiB are free", errNoSpace, need>>20, free>>20)
	}
	return nil
}

// copyNeeds returns the free space that the remainder of a copy needs.
func copyNeeds(size, copied int64) int64 {
	return max(size-copied, 0) + min(size/reserveDivisor, maxReserveBytes)
}

// requestFreeSpace is checkFreeSpace for a copy to which dispensable files give way.
func (o Options) requestFreeSpace(size, copied int64) error {
	if o.RequestSpace != nil {
		o.RequestSpace(copyNeeds(size, copied))
	}
	return o.checkFreeSpace(size, copied)
}

// scratchPath returns a unique ScratchPath.
func scratchPath(path string) string { return ScratchPath(path, fmt.Sprintf("%016x", rand.Uint64())) }

// createUnnamed creates a temporary file in the database's directory and unlinks it at once, if the system allows that.
func (b *Backend) createUnnamed() (*os.File, error) {
	name := scratchPath(b.o.Path)
	f, err := b.o.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, fileMode)
	if err != nil {
		return nil, err
	}
	_ = vfs.OS().Remove(name) // if this fails, removeUnnamed removes the file later
	return f, nil
}

func (b *Backend) removeUnnamed(f *os.File) error {
	b.shrinkGradually(f)
	err := f.Close()
	if rerr := vfs.OS().Remove(f.Name()); !errors.Is(rerr, fs.ErrNotExist) {
		err = errors.Join(err, rerr)
	}
	return err
}

// Freeing a gigabyte at once stalls every fsync on a file system that issues a discard for each block. So an obsolete file is
// truncated by shrinkStepBytes at a time, with shrinkPause between the steps.
const (
	shrinkStepBytes = 8 << 20
	shrinkPause     = 20 * time.Millisecond
)

// openForShrink opens a file for shrinkGradually. It returns nil on failure; the file's space is then freed all at once.
func openForShrink(path string) *os.File {
	f, err := vfs.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return nil
	}
	return f
}

// shrinkGradually truncates an unlinked file in steps. It stops early when the backend is closed. It leaves a file alone that
// anyone else may still read, such as a backup job.
func (b *Backend) shrinkGradually(f *os.File) {
	info, err := f.Stat()
	if err != nil || !unshared(f) {
		return
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for size := info.Size() - shrinkStepBytes; size > 0; size -= shrinkStepBytes {
		select {
		case <-timer.C:
		case <-b.stop:
			return
		}
		if f.Truncate(size) != nil {
			return
		}
		timer.Reset(shrinkPause)
	}
}
