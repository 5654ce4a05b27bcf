package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"quoin.dev/pkg/meter"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/internal/boltfile"
)

// copyAll builds the copy and catches it up with the live file.
func (t *defragCopy) copyAll(ctx context.Context) error {
	p := &progress{totalBytes: t.b.SizeInUse()}
	defer t.b.o.Meter.Tasks.Begin("defragmentation", meter.Bytes, func() (int64, int64) { return p.copied.Load(), p.totalBytes }).End()
	rest, err := t.build(ctx, p)
	if err != nil {
		return err
	}
	for _, r := range rest {
		if err := t.copyRest(ctx, r, p); err != nil {
			return fmt.Errorf("copy bucket %s: %w", r.bucket, err)
		}
	}
	return t.removeRows(ctx, p)
}

// rest is the part of a bucket that remains to be copied: all rows after a key.
type rest struct{ bucket, afterKey []byte }

// build writes the file without bbolt. It returns the ranges that did not fit into the last chunk: unusually large buckets
// other than Key, and the tail of the Key bucket if it grows as fast as it is copied.
func (t *defragCopy) build(ctx context.Context, p *progress) ([]rest, error) {
	f, err := t.b.o.OpenFile(t.path, os.O_RDWR|os.O_CREATE|os.O_EXCL, fileMode)
	if err != nil {
		return nil, err
	}
	t.b.mu.RLock()
	old := t.b.db.file
	t.b.mu.RUnlock()
	_ = vfs.InheritAccess(f, old) // the member can open the copy in any case
	file := boltfile.NewBuilder(f)
	keys := file.Tree()
	var afterKey []byte
	for more := true; more && p.copied.Load() <= 2*p.totalBytes && err == nil; {
		err = t.chunk(ctx, p, f.Sync, func() (copied int, err error) {
			afterKey, copied, more, err = t.copyKeys(keys, afterKey)
			return copied, errors.Join(err, file.Flush())
		})
		more = more && t.removedRows() < maxRemovedRows
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	t.flushing.Lock()
	defer t.flushing.Unlock()
	left, err := t.lastChunk(file, keys, afterKey)
	o := t.b.o
	if err == nil {
		o.built, err = file.Finish()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	o.Path = t.path
	t.db, t.mapped, err = openFile(o)
	return left, err
}

func (t *defragCopy) removedRows() int {
	t.flushing.Lock()
	defer t.flushing.Unlock()
	return len(t.removed)
}

// copyKeys adds a chunk of the Key bucket. It closes its view before the caller writes to disk.
func (t *defragCopy) copyKeys(keys *boltfile.Tree, afterKey []byte) (last []byte, copied int, more bool, err error) {
	v, err := t.b.fileView()
	if err != nil {
		return nil, 0, false, err
	}
	defer v.Close()
	last, copied, more, err = copyRows(keys, v.tx.pages, v.tx.buckets[Key], afterKey, copyChunkBytes)
	return last, copied, more, t.b.checked(err)
}

// lastChunk adds the newly appended rows of the Key bucket, and all other buckets. Any row of those buckets can change, so they
// are copied while the flusher is blocked. It returns the ranges that do not fit into the chunk.
func (t *defragCopy) lastChunk(file *boltfile.Builder, keys *boltfile.Tree, afterKey []byte) (left []rest, err error) {
	v, err := t.b.fileView()
	if err != nil {
		return nil, err
	}
	defer v.Close()
	room := copyChunkBytes
	add := func(in boltfile.Bucket, to *boltfile.Tree, afterKey []byte) error {
		last, copied, more, err := copyRows(to, v.tx.pages, in, afterKey, room)
		if err != nil {
			return fmt.Errorf("copy bucket %s: %w", in.Name, t.b.checked(err))
		}
		if room -= copied; more {
			left = append(left, rest{in.Name, last})
		}
		file.Add(in.Name, to, in.Sequence)
		return nil
	}
	if in := v.tx.buckets[Key]; in.Name != nil {
		err = add(in, keys, afterKey)
	}
	for _, in := range v.tx.all {
		if err == nil && !bytes.Equal(in.Name, bucketNames[Key]) {
			err = add(in, file.Tree(), nil)
		}
	}
	return left, err
}

// copyRest copies the rows that are in a bucket now. The flusher mirrors rows that are added later.
func (t *defragCopy) copyRest(ctx context.Context, r rest, p *progress) error {
	v, err := t.b.fileView()
	if err != nil {
		return err
	}
	end, _, err := v.tx.pages.Last(findBucket(v.tx.all, r.bucket))
	v.Close()
	if err != nil {
		return t.b.checked(err)
	}
	for more := true; more; {
		err := t.chunk(ctx, p, t.db.Sync, func() (copied int, err error) {
			r.afterKey, copied, err = t.copyRows(r, end)
			more = bytes.Compare(r.afterKey, end) < 0 && copied > 0
			return copied, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// copyRows copies a chunk of rows in one transaction and returns the last key.
func (t *defragCopy) copyRows(r rest, end []byte) (last []byte, copied int, err error) {
	last = r.afterKey
	err = t.update(func(w *writer) error {
		out, err := w.open(r.bucket, [][]byte{r.afterKey}, false)
		if err != nil {
			return err
		}
		v, err := t.b.fileView() // opened inside the transaction, so no batch is mirrored between the view and the commit
		if err != nil {
			return err
		}
		defer v.Close()
		var rowErr error
		err = v.tx.pages.Scan(findBucket(v.tx.all, r.bucket), successor(r.afterKey), func(k, value []byte) bool {
			if bytes.Compare(k, end) > 0 {
				return false
			}
			last = slices.Clone(k)
			rowErr = out.Put(last, slices.Clone(value)) // cloned: bbolt keeps it until the commit
			copied += rowBytes(k, value)
			return rowErr == nil && copied < copyChunkBytes
		})
		return errors.Join(t.b.checked(err), rowErr)
	})
	return last, copied, err
}

// update runs a write transaction on the copy.
func (t *defragCopy) update(change func(*writer) error) error {
	_, err := t.db.update(change)
	return err
}

// removeChunkRows bounds the rows that are removed in one transaction: each may be in a page of its own.
const removeChunkRows = 500

// removeRows deletes from the copy the rows that were deleted from the live file during the build.
func (t *defragCopy) removeRows(ctx context.Context, p *progress) error {
	slices.SortFunc(t.removed, func(x, y Revision) int {
		if x.Less(y) {
			return -1
		}
		return 1
	})
	for rows := t.removed; len(rows) > 0; {
		keys := make([][]byte, min(len(rows), removeChunkRows))
		for i := range keys {
			keys[i] = AppendRevisionKey(nil, rows[i], false)
		}
		err := t.chunk(ctx, p, t.db.Sync, func() (int, error) {
			return 0, t.update(func(w *writer) error {
				allowed := budget{limitBytes: min(t.pacer.StepBytes(), t.b.o.PendingBytes)}
				done, err := w.deleteRows(Key, keys, &allowed)
				t.unsyncedBytes += allowed.costBytes
				rows = rows[done:]
				return err
			})
		})
		if err != nil {
			return fmt.Errorf("remove rows: %w", err)
		}
	}
	return nil
}
