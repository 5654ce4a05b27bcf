package backend

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"sort"

	"go.etcd.io/bbolt"

	"quoin.dev/storage/internal/boltfile"
)

// write writes j in one bbolt transaction. was is the file's current consistent index. It postpones the deletions beyond
// maxRewrittenBytes.
func write(db *database, j *job, was Applied, maxRewrittenBytes int64) (bbolt.TxStats, error) {
	return db.update(func(w *writer) error { return w.fill(j, was, maxRewrittenBytes) })
}

// A writer changes the buckets in one transaction. It verifies the pages that bbolt is going to read.
type writer struct {
	tx      *bbolt.Tx
	pages   boltfile.File
	buckets []boltfile.Bucket // as they were before the transaction
}

// update runs a write transaction.
func (db *database) update(change func(*writer) error) (bbolt.TxStats, error) {
	return db.pages.Update(func(tx *bbolt.Tx) error {
		pages := db.pages.File()
		buckets, err := pages.Buckets()
		if err != nil {
			return err
		}
		return change(&writer{tx, pages, buckets})
	})
}

// afterAllKeys leads to the last leaf of the Key bucket.
var afterAllKeys = [][]byte{bytes.Repeat([]byte{0xff}, TombstoneKeyBytes)}

// open returns a bucket in which the given keys, which must be sorted, may be set or deleted. It creates a missing bucket.
func (w *writer) open(name []byte, keys [][]byte, deletes bool) (*bbolt.Bucket, error) {
	if err := w.pages.Guard(findBucket(w.buckets, name), keys, deletes); err != nil {
		return nil, err
	}
	in, err := w.tx.CreateBucketIfNotExists(name)
	if err != nil {
		return nil, fmt.Errorf("create bucket %s: %w", name, err)
	}
	if bytes.Equal(name, bucketNames[Key]) {
		in.FillPercent = keyFill
	}
	return in, nil
}

func (w *writer) fill(j *job, was Applied, maxRewrittenBytes int64) error {
	if err := w.writeKeys(&j.gen.keys); err != nil {
		return err
	}
	for i := range j.gen.small {
		if err := w.writeSmall(Bucket(i), newest(j.gen.small[i].rows[:j.gen.n[i]])); err != nil {
			return fmt.Errorf("bucket %s: %w", bucketNames[i], err)
		}
	}
	if err := w.writeDeferred(j, maxRewrittenBytes); err != nil {
		return err
	}
	return w.writeApplied(was, j.applied)
}

// keyFill is how full pages of the key bucket get: rows are only ever added at the end, so splitting in half, which
// bbolt does for random inserts, would leave every page half empty.
const keyFill = 0.95

func (w *writer) writeKeys(rows *keyPrefix) error {
	in, err := w.open(bucketNames[Key], afterAllKeys[:min(rows.rows(), 1)], false)
	if err != nil {
		return err
	}
	var scratch [TombstoneKeyBytes]byte
	for i := range rows.rows() {
		r := rows.at(i)
		if err := in.Put(AppendRevisionKey(scratch[:0], r.rev, r.tombstone), r.value); err != nil {
			return fmt.Errorf("row %d/%d: %w", r.rev.Main, r.rev.Sub, err)
		}
	}
	return nil
}

func (w *writer) writeSmall(bucket Bucket, rows []overlayRow) error {
	keys, deletes := make([][]byte, len(rows)), false
	for i, r := range rows {
		keys[i], deletes = r.key, deletes || r.deleted
	}
	in, err := w.open(bucketNames[bucket], keys, deletes)
	if err != nil {
		return err
	}
	for _, r := range rows {
		if r.deleted {
			err = in.Delete(r.key)
		} else {
			err = in.Put(r.key, r.value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *writer) writeDeferred(j *job, maxRewrittenBytes int64) error {
	for i, l := range j.deferredOps {
		var err error
		var done int
		if l.key != nil {
			err = w.writeSmall(l.bucket, []overlayRow{{key: l.key, value: l.value}})
		} else {
			done, err = w.deleteRows(l.bucket, l.deletes, &maxRewrittenBytes)
		}
		if err != nil {
			return fmt.Errorf("bucket %s: %w", bucketNames[l.bucket], err)
		}
		if done < len(l.deletes) {
			j.deferredOps, j.postponed = j.deferredOps[:i+1], slices.Clone(j.deferredOps[i:])
			j.deferredOps[i].deletes, j.postponed[0].deletes = l.deletes[:done], l.deletes[done:]
			break
		}
	}
	return nil
}

// deleteRows removes rows in key order, which touches each page once. A revision's tombstone sorts right after it. It subtracts
// an estimate of the rewritten pages from budgetBytes, stops when that is used up, and returns the number of keys that it has handled.
func (w *writer) deleteRows(bucket Bucket, keys [][]byte, budgetBytes *int64) (done int, err error) {
	sort.Slice(keys, func(i, j int) bool { return bytes.Compare(keys[i], keys[j]) < 0 })
	in, err := w.open(bucketNames[bucket], keys, true)
	if err != nil {
		return 0, err
	}
	matches := func(row, key []byte) bool {
		return bytes.Equal(row, key) || bucket == Key && len(row) == TombstoneKeyBytes && bytes.HasPrefix(row, key)
	}
	c := in.Cursor()
	var row, value []byte // at the cursor
	for i, key := range keys {
		if *budgetBytes <= 0 {
			return i, nil
		}
		if !matches(row, key) {
			if row, _ = c.Seek(key); !matches(row, key) {
				continue
			}
		}
		if err := c.Delete(); err != nil {
			return i, err
		}
		// A row that stays after a run of deletions stands for its page.
		if row, value = c.Seek(key); i+1 == len(keys) || !matches(row, keys[i+1]) {
			*budgetBytes -= int64(len(value)) + rewrittenPageBytes
		}
	}
	return len(keys), nil
}

// rewrittenPageBytes estimates the memory that it takes to rewrite a page of small rows.
const rewrittenPageBytes = 4 << 10

// writeApplied writes the consistent index rows that changed.
func (w *writer) writeApplied(was, a Applied) error {
	var rows []overlayRow // in key order
	if a.ConfState != nil && a.ConfState != was.ConfState {
		rows = append(rows, overlayRow{key: keyConfState, value: encodeConfState(a.ConfState)})
	}
	if a.Index != was.Index || a.Term != was.Term {
		rows = append(rows, overlayRow{key: keyConsistentIndex, value: binary.BigEndian.AppendUint64(nil, a.Index)},
			overlayRow{key: keyTerm, value: binary.BigEndian.AppendUint64(nil, a.Term)})
	}
	return w.writeSmall(Meta, rows)
}
