package backend

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"quoin.dev/pkg/vfs"
)

// Sizes and times of a defragmentation.
const (
	// copyChunkBytes is how much is copied from one view. A flush may have to wait for the last chunk.
	copyChunkBytes = 256 << 10
	// copySpaceCheckEvery is the number of chunks between checks of the free disk space.
	copySpaceCheckEvery = 64
	// maxRemovedRows bounds the memory for rows that are removed while the copy is built: 16 MiB.
	maxRemovedRows = 1 << 20
)

// defragCopy is the new database file of a defragmentation. Once it is built, every flush goes to both files until it replaces
// the old one.
type defragCopy struct {
	b       *Backend
	path    string
	swapped chan error // capacity 1: the result of the swap, sent by the flusher
	err     atomic.Pointer[error]

	// These belong to the goroutine that copies.
	pacer         *Pacer
	unsyncedBytes int64

	// flushing blocks the flusher while the copy switches from building to mirroring. The flusher also holds it while it
	// mirrors a batch. It guards the fields below.
	flushing sync.Mutex
	db       *database // nil during the build
	mapped   int64
	removed  []Revision // rows deleted from the Key bucket during the build
}

// newDefragCopy creates a defragCopy and registers it to receive every later flush.
func (b *Backend) newDefragCopy() (*defragCopy, error) {
	if err := b.o.requestFreeSpace(b.SizeInUse(), 0); err != nil {
		return nil, err
	}
	t := &defragCopy{b: b, path: scratchPath(b.o.Path), swapped: make(chan error, 1), pacer: newPacer(b.reclaimLoad)}
	b.mu.Lock()
	b.mirrored = t
	b.mu.Unlock()
	return t, nil
}

// discard stops mirroring and removes the copy.
func (t *defragCopy) discard() error {
	t.b.mu.Lock()
	t.b.mirrored = nil
	t.b.mu.Unlock()
	var err error
	file := openForShrink(t.path)
	t.flushing.Lock() // waits for a batch that is being mirrored; a later one fails on the closed database
	if t.db != nil {
		err = t.db.Close()
	}
	t.flushing.Unlock()
	if rerr := vfs.OS().Remove(t.path); !errors.Is(rerr, fs.ErrNotExist) {
		err = errors.Join(err, rerr)
	}
	if file != nil {
		t.b.shrinkGradually(file)
		err = errors.Join(err, file.Close())
	}
	return err
}

// mirror applies a flushed batch to the copy, or fails the copy: one that misses a batch must never replace the file. It runs on
// the flusher.
func (b *Backend) mirror(j job) {
	b.mu.RLock()
	t, closed := b.mirrored, b.closed
	b.mu.RUnlock()
	if t == nil || t.failure() != nil {
		return
	}
	if closed {
		t.fail(ErrClosed) // Close does not wait for the copy
		return
	}
	t.flushing.Lock()
	defer t.flushing.Unlock()
	if t.db == nil {
		t.noteRemoved(j)
		return
	}
	if _, err := write(t.db, &j, Applied{}, unlimited); err != nil {
		t.fail(fmt.Errorf("copy concurrent writes: %w", err))
	}
}

// noteRemoved records deleted rows that may already be in the copy. All other changes are read from the live file later.
func (t *defragCopy) noteRemoved(j job) {
	for _, l := range j.deferredOps {
		if l.bucket != Key {
			continue
		}
		for _, key := range l.deletes {
			r, _, err := ParseRevisionKey(key)
			if err != nil {
				t.fail(err)
				return
			}
			t.removed = append(t.removed, r)
		}
	}
}

func (t *defragCopy) fail(err error) { t.err.CompareAndSwap(nil, &err) }

// failure is the error of the first batch that could not be mirrored.
func (t *defragCopy) failure() error {
	if err := t.err.Load(); err != nil {
		return *err
	}
	return nil
}

// abortErr returns the reason to abort the copy, or nil to continue.
func (t *defragCopy) abortErr(ctx context.Context) error {
	t.b.mu.RLock()
	err := t.b.err
	if err == nil && t.b.closed {
		err = ErrClosed
	}
	t.b.mu.RUnlock()
	return errors.Join(err, t.failure(), ctx.Err())
}

// chunk runs work, which copies some rows. It syncs and pauses as the pacer says.
func (t *defragCopy) chunk(ctx context.Context, p *progress, sync func() error, work func() (copied int, err error)) error {
	if err := t.abortErr(ctx); err != nil {
		return err
	}
	began := time.Now()
	copied, err := work()
	if err != nil {
		return err
	}
	p.copied.Add(int64(copied))
	p.chunks++
	if t.unsyncedBytes += int64(copied); t.unsyncedBytes >= t.pacer.StepBytes() {
		if err := sync(); err != nil {
			return err
		}
		t.unsyncedBytes = 0
	}
	if p.chunks%copySpaceCheckEvery == 0 {
		if err := t.b.o.requestFreeSpace(p.totalBytes, p.copied.Load()); err != nil {
			return err
		}
	}
	return t.b.sleep(ctx, t.pacer.Pause(began))
}

// ready makes the copy durable and compares it with the file. It runs on the flusher, so that nothing changes meanwhile.
func (t *defragCopy) ready() (*readTx, error) {
	if err := t.failure(); err != nil {
		return nil, err
	}
	if err := t.db.file.Sync(); err != nil {
		return nil, err
	}
	tx, err := newReadTx(t.db)
	if err != nil {
		return nil, err
	}
	if err := t.b.compareLastRows(tx); err != nil {
		tx.release()
		return nil, err
	}
	return tx, nil
}

// progress is how much has been copied.
type progress struct {
	copied     atomic.Int64
	totalBytes int64
	chunks     int
}
