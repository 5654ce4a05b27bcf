package backend

import (
	"context"
	"errors"
	"io"
	"os"
	"sync/atomic"
	"time"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/meter"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/internal/boltfile"
)

// Damage returns the first damage that any operation has found, or nil. It takes no lock.
func (b *Backend) Damage() error {
	if e := b.damage.Load(); e != nil {
		return e
	}
	return nil
}

// checked takes the result of reading the file. If that is damage, it stops the backend and adds the path. The caller does not hold mu.
func (b *Backend) checked(err error) error {
	if damage.As(err) == nil {
		return err
	}
	err = damage.In(b.o.Path, err)
	b.fail(err, false)
	return err
}

// scrubStepBytes is how much Scrub reads from one view. A sync of the WAL may have to wait for that much.
const scrubStepBytes = 256 << 10

// Scrub verifies every page in use once, at up to bytesPerSecond (0 = no limit). It reads from the disk instead of the page cache
// where the system allows that. Errors: a damage.Error, ErrClosed, and that of ctx.
func (b *Backend) Scrub(ctx context.Context, bytesPerSecond int64) error {
	s := scrub{b: b, buffer: make([]byte, scrubStepBytes)}
	defer s.close()
	pacer := newPacer(b.clientLoad)
	var at atomic.Int64
	defer b.o.Meter.Tasks.Begin("scrub", meter.Bytes, func() (int64, int64) { return at.Load(), b.Size() }).End()
	for ; ; at.Add(scrubStepBytes) {
		began := time.Now()
		if err := s.step(at.Load()); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		pause := pacer.Pause(began)
		if bytesPerSecond > 0 {
			pause = max(pause, scrubStepBytes*time.Second/time.Duration(bytesPerSecond)-time.Since(began))
		}
		if err := b.sleep(ctx, pause); err != nil {
			return err
		}
	}
}

type scrub struct {
	b      *Backend
	buffer []byte
	of     *os.File      // bbolt's handle of the file that disk reads; a defragmentation replaces it
	disk   *vfs.Uncached // nil if the file must be read through bbolt's handle
}

// step verifies the pages at an offset. It returns io.EOF at the end of the file.
func (s *scrub) step(at int64) error {
	v, err := s.b.fileView()
	if err != nil {
		return err
	}
	defer v.Close()
	if s.of != v.tx.file {
		s.close()
		s.of, s.disk = v.tx.file, s.open(v.tx.file)
	}
	pages := v.tx.pages
	if s.disk != nil {
		pages = boltfile.File{State: pages.State, Source: s.disk}
	}
	_, err = pages.ReadAt(s.buffer, at)
	return s.b.checked(err)
}

// open returns a second handle of a file, or nil if the path no longer leads to it or the handle would prevent its replacement.
func (s *scrub) open(file *os.File) *vfs.Uncached {
	if s.b.o.closeBeforeRename {
		return nil
	}
	disk, err := vfs.OpenUncached(vfs.OS(), s.b.o.Path)
	if err != nil {
		return nil
	}
	want, _ := file.Stat()
	if got, err := disk.Stat(); err != nil || !os.SameFile(got, want) {
		_ = disk.Close()
		return nil
	}
	return disk
}

func (s *scrub) close() {
	if s.disk != nil {
		_ = s.disk.Close()
	}
}
