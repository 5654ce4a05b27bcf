package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	"go.uber.org/zap"
)

// copyAll builds the copy and catches it up with the live file.
func (t *defragCopy) copyAll(ctx context.Context, log *zap.Logger) error {
	p := &progress{log: log, totalBytes: t.b.SizeInUse(), lastLogged: time.Now()}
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
	_ = inheritAccess(f, old) // the member can open the copy in any case
	file := newFileBuilder(f)
	keys := file.tree()
	var afterKey []byte
	for more := true; more && p.copied <= 2*p.totalBytes && err == nil; {
		err = t.chunk(ctx, p, f.Sync, func() (copied int, err error) {
			afterKey, copied, more, err = t.copyKeys(keys, afterKey)
			return copied, errors.Join(err, file.flush())
		})
		more = more && t.removedRows() < maxRemovedRows
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	t.flushing.Lock()
	defer t.flushing.Unlock()
	left, err := t.lastChunk(file, keys, afterKey)
	if err == nil {
		err = file.finish()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	o := t.b.o
	o.Path, o.isDefragCopy = t.path, true
	t.db, t.mapped, err = openFile(o)
	return left, err
}

func (t *defragCopy) removedRows() int {
	t.flushing.Lock()
	defer t.flushing.Unlock()
	return len(t.removed)
}

// copyKeys adds a chunk of the Key bucket. It closes its view before the caller writes to disk.
func (t *defragCopy) copyKeys(keys *tree, afterKey []byte) (last []byte, copied int, more bool, err error) {
	v, err := t.b.fileView()
	if err != nil {
		return nil, 0, false, err
	}
	defer v.Close()
	in := v.tx.buckets[Key]
	if in == nil {
		return nil, 0, false, nil
	}
	return keys.copyRows(v.tx.file, in, afterKey, copyChunkBytes)
}

// lastChunk adds the newly appended rows of the Key bucket, and all other buckets. Any row of those buckets can change, so they
// are copied while the flusher is blocked. It returns the ranges that do not fit into the chunk.
func (t *defragCopy) lastChunk(file *fileBuilder, keys *tree, afterKey []byte) (left []rest, err error) {
	v, err := t.b.fileView()
	if err != nil {
		return nil, err
	}
	defer v.Close()
	room := copyChunkBytes
	add := func(name []byte, in *bbolt.Bucket, to *tree, afterKey []byte) error {
		last, copied, more, err := to.copyRows(v.tx.file, in, afterKey, room)
		if err != nil {
			return fmt.Errorf("copy bucket %s: %w", name, err)
		}
		if room -= copied; more {
			left = append(left, rest{slices.Clone(name), last})
		}
		file.add(name, to, in.Sequence())
		return nil
	}
	if in := v.tx.buckets[Key]; in != nil {
		if err := add(bucketNames[Key], in, keys, afterKey); err != nil {
			return nil, err
		}
	}
	err = v.tx.tx.ForEach(func(name []byte, in *bbolt.Bucket) error {
		if bytes.Equal(name, bucketNames[Key]) {
			return nil
		}
		return add(name, in, file.tree(), nil)
	})
	return left, err
}

// copyRest copies the rows that are in a bucket now. The flusher mirrors rows that are added later.
func (t *defragCopy) copyRest(ctx context.Context, r rest, p *progress) error {
	v, err := t.b.fileView()
	if err != nil {
		return err
	}
	end, _ := v.tx.tx.Bucket(r.bucket).Cursor().Last()
	end = slices.Clone(end)
	v.Close()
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
	err = t.update(r.bucket, func(out *bbolt.Bucket) error {
		v, err := t.b.fileView() // opened inside the transaction, so no batch is mirrored between the view and the commit
		if err != nil {
			return err
		}
		defer v.Close()
		var rowErr error
		err = t.source.scan(v.tx.file, v.tx.tx.Bucket(r.bucket), r.afterKey, func(k, value []byte) bool {
			if bytes.Compare(k, end) > 0 {
				return false
			}
			if value == nil {
				rowErr = fmt.Errorf("unexpected bucket %q", k)
				return false
			}
			last = slices.Clone(k)
			rowErr = out.Put(last, slices.Clone(value)) // cloned: bbolt keeps it until the commit
			copied += rowBytes(k, value)
			return rowErr == nil && copied < copyChunkBytes
		})
		return errors.Join(err, rowErr)
	})
	return last, copied, err
}

// update runs a write transaction on a bucket of the copy.
func (t *defragCopy) update(bucket []byte, change func(*bbolt.Bucket) error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = corruptError(t.b.o.Path, p)
		}
	}()
	return t.db.Update(func(tx *bbolt.Tx) error {
		in := tx.Bucket(bucket)
		in.FillPercent = keyFill
		return change(in)
	})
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
			return 0, t.update(bucketNames[Key], func(in *bbolt.Bucket) error {
				done, err := deleteRows(in, true, keys, new(t.b.o.PendingBytes))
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
