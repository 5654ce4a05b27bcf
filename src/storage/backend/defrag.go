package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
)

/*
Online defragmentation

bbolt never shrinks its file, so defragmentation writes a new file, without free pages, next to the old one. A hundred
gigabytes take minutes, and the store keeps serving meanwhile. The new file must end up with exactly the contents of the old
one, and memory use must stay bounded.

 1. Build. The Key bucket, which is nearly all of the file, is copied in chunks. Its rows are only appended or deleted, so
    a boltfile.Builder writes the new pages directly: each is full and written once. bbolt would rewrite the last page for every
    chunk, which with large values leaves more free space than data. Each chunk uses its own view, so no page of the old file
    stays pinned. Scans bypass the mmap, so none stays resident either. Meanwhile the flusher only records which rows it
    deletes.
 2. Mirror. At the end of the bucket, the flusher blocks for one last chunk: the newly appended rows and the small buckets.
    bbolt then opens the finished file. From then on the flusher writes every batch durably to the old file, and then to the
    new one without fsync. Rows that did not fit into the last chunk are copied in transactions. Each transaction begins
    before its view is opened, so no batch is mirrored in between. The copied rows are therefore as new as the last mirrored
    batch, or newer by one batch that is yet to be mirrored. That is safe because puts and deletes are idempotent. The
    deletions recorded in step 1 are applied in transactions too.
 3. Swap. Between two batches, the flusher syncs the new file, renames it over the old one, syncs the directory, and moves
    readers to it. A crash before the rename leaves the old file, and a temporary file that the next start removes. A crash
    after it leaves the new file. Both end with the same batch, and the next flush does not start until the rename is durable
    (etcd#14685, etcd#11613).

Windows cannot rename over an open file, so there step 3 closes the old file first. It waits for open views and blocks new
ones, as when the mmap grows.

Only the flusher swaps the files, so a swap cannot happen after the backend is closed. Installing a received snapshot closes
the backend before it replaces the file (etcd#20271, etcd#20553).

Until the rename, an error on the new file only aborts the defragmentation. A failure to sync the directory afterwards is
fatal: a crash could leave either file, and the next batch can go to only one of them.
*/

// Defragment returns the free pages of the file to the file system while reads and writes continue. It returns the file size before
// and after. It fails if the backend is closed, read-only or already defragmenting, and on context and I/O errors. The file is then
// unchanged, unless the directory sync after the rename failed. In that case the file has been replaced and the backend has failed.
func (b *Backend) Defragment(ctx context.Context) (before, after FileSize, err error) {
	began := time.Now()
	ended, err := b.beginDefragmentation()
	if err != nil {
		return before, after, fmt.Errorf("defragment %s: %w", b.o.Path, err)
	}
	defer func() {
		b.mu.Lock()
		b.defragmented = nil
		b.mu.Unlock()
		close(ended)
	}()
	before = FileSize{Bytes: b.Size(), InUseBytes: b.SizeInUse()}
	log := b.o.Logger.With(zap.String("path", b.o.Path))
	log.Info("starting online defragmentation", zap.Int64("size-bytes", before.Bytes), zap.Int64("in-use-bytes", before.InUseBytes))
	if err := b.rewrite(ctx); err != nil {
		log.Warn("failed to defragment the database; it is unchanged", zap.Duration("took", time.Since(began)), zap.Error(err))
		return before, before, fmt.Errorf("defragment %s: %w", b.o.Path, err)
	}
	b.o.Meter.Defragment.Since(began)
	after = FileSize{Bytes: b.Size(), InUseBytes: b.SizeInUse()}
	log.Info("finished defragmenting the database", zap.Int64("size-bytes", after.Bytes), zap.Int64("in-use-bytes", after.InUseBytes),
		zap.Duration("took", time.Since(began)))
	return before, after, nil
}

func (b *Backend) beginDefragmentation() (ended chan struct{}, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.o.ReadOnly:
		return nil, errReadOnly
	case b.closed:
		return nil, ErrClosed
	case b.err != nil:
		return nil, b.err
	case b.defragmented != nil:
		return nil, errDefragmenting
	}
	b.defragmented = make(chan struct{})
	return b.defragmented, nil
}

// awaitDefragmentation waits until a running defragmentation has noticed that the backend is closed and has removed its file.
func (b *Backend) awaitDefragmentation(timeout time.Duration) {
	b.mu.RLock()
	ended := b.defragmented
	b.mu.RUnlock()
	if ended == nil {
		return
	}
	select {
	case <-ended:
	case <-time.After(timeout): // the disk is stalled; the next start removes the leftover file
	}
}

// rewrite copies the file and replaces it with the copy. On failure it removes the copy.
func (b *Backend) rewrite(ctx context.Context) error {
	t, err := b.newDefragCopy()
	if err != nil {
		return err
	}
	err = t.copyAll(ctx)
	if err == nil && b.o.closeBeforeRename {
		err = b.awaitSnapshots(ctx)
	}
	if err == nil {
		err = b.requestSwap(t)
	}
	if err != nil {
		return errors.Join(damage.In(t.path, err), t.discard()) // damage of the live file has its path already
	}
	return nil
}

// requestSwap asks the flusher to replace the file with the copy and waits for the result. The flusher owns the copy until then.
func (b *Backend) requestSwap(t *defragCopy) error {
	b.mu.Lock()
	if b.closed || b.err != nil {
		b.mu.Unlock()
		return errors.Join(ErrClosed, b.err)
	}
	b.swapping = t
	b.wake()
	b.mu.Unlock()
	return <-t.swapped
}

// refuseSwap fails a pending swap request. No new swap can be requested once the flusher has stopped.
func (b *Backend) refuseSwap() {
	if t := b.takeSwap(); t != nil {
		t.swapped <- ErrClosed
	}
}

func (b *Backend) takeSwap() *defragCopy {
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.swapping
	b.swapping = nil
	return t
}

// swapIfAsked performs a requested swap and reports whether the backend is still healthy. It runs on the flusher, between batches.
func (b *Backend) swapIfAsked() bool {
	t := b.takeSwap()
	if t == nil {
		return true
	}
	b.swaps.Add(1)
	defer b.swaps.Add(1)
	tx, err := t.ready()
	target := Target(b.o.Path)
	var old *os.File
	if err == nil && b.o.closeBeforeRename {
		b.pauseReaders()
		err = b.db.Close() // waits for open readers
	} else if err == nil {
		old = openForShrink(target)
	}
	if err == nil {
		err = b.o.Rename(t.path, target)
	}
	if err != nil {
		_ = old.Close()
		if tx != nil {
			tx.release()
		}
		rerr := b.resumeReaders()
		t.swapped <- errors.Join(err, rerr)
		return rerr == nil
	}
	if err := b.o.SyncDir(filepath.Dir(target)); err != nil {
		_ = old.Close()
		err = fmt.Errorf("backend %s: sync the directory after a defragmentation: %w", b.o.Path, err)
		tx.release()
		if b.o.closeBeforeRename {
			_ = t.db.Close() // readers open it again, under its new name
			_ = b.resumeReaders()
		}
		b.fail(err, false)
		t.swapped <- err
		return false
	}
	b.moveTo(t, tx, old)
	b.sums.replace(t.db.pages.File().State)
	t.swapped <- nil
	return true
}

// moveTo switches the backend to the new file. The space of the old file is freed after its last reader closes. file is a
// handle of the old file for that purpose, and may be nil.
func (b *Backend) moveTo(t *defragCopy, tx *readTx, file *os.File) {
	t.db.NoSync, t.db.NoGrowSync, t.db.NoFreelistSync = b.o.NoSync, b.o.NoSync, true
	size, inUse := t.db.sizeOf(tx)
	b.mu.Lock()
	old, oldDB := b.cur, b.db
	b.db, b.cur, b.mirrored = t.db, tx, nil
	b.mapped = max(t.mapped, mapSize(size+t.db.pageBytes()))
	b.setSize(size, inUse)
	if old == nil {
		close(b.reopen)
	}
	b.mu.Unlock()
	if old == nil {
		return // closed already
	}
	go func() { // errors do not matter: the old file is already unlinked
		b.unmapGradually(old)
		old.release()
		_ = oldDB.Close() // waits for readers
		if file != nil {
			b.shrinkGradually(file)
			_ = file.Close()
		}
	}()
}

// compareLastRows checks that each bucket has the same last row in both files. It is a final guard against a new file that lags
// behind the old one.
func (b *Backend) compareLastRows(fresh *readTx) error {
	for i, in := range b.cur.buckets {
		oldKey, oldValue, err := b.cur.pages.Last(in)
		if err != nil {
			return b.checked(err)
		}
		key, value, err := fresh.pages.Last(fresh.buckets[i])
		if err != nil {
			return err
		}
		if !bytes.Equal(oldKey, key) || !bytes.Equal(oldValue, value) {
			return fmt.Errorf("internal error: bucket %s ends with row %x in the old file but with %x in the new one",
				bucketNames[i], oldKey, key)
		}
	}
	return nil
}
