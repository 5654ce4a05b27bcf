package rebuild

import (
	"bytes"
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"math"

	"quoin.dev/api/mvccpb"
	"quoin.dev/storage/backend"
)

// maxTrackedKeys bounds the memory of deleteSuperseded to about 50 MB. More keys with history take more passes.
const maxTrackedKeys = 500_000

// chunkRows bounds how long a view pins pages, and how many deletions wait. Tests change it.
var chunkRows = 50_000

// A keyID stands for a key. It is a randomly seeded hash of 128 bits.
type keyID [2]uint64

// deleteSuperseded deletes what a compaction at a revision deletes: of each key, the rows before its newest one up to that revision,
// and that one too if it is an earlier tombstone. Unlike mvcc.Store, it needs no index.
func deleteSuperseded(ctx context.Context, b *backend.Backend, revision int64, maxKeys int) (freedBytes int64, err error) {
	seeds := [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
	identify := func(row []byte) (id keyID, version int64, err error) {
		var kv mvccpb.KeyValue
		err = kv.UnmarshalVTUnsafe(row)
		return keyID{maphash.Bytes(seeds[0], kv.Key), maphash.Bytes(seeds[1], kv.Key)}, kv.Version, err
	}
	// A pass covers the keys whose hash lies between low and high, and lowers high whenever those are too many.
	for low, high := uint64(0), uint64(0); high < math.MaxUint64; low = high + 1 {
		high = math.MaxUint64
		newest := map[keyID]backend.Revision{}
		err = sweep(ctx, b, 0, revision, func(r backend.Revision, _ bool, row []byte) (bool, error) {
			id, version, err := identify(row)
			if id[0] < low || high < id[0] || len(row) == 0 {
				return false, err
			}
			if _, tracked := newest[id]; tracked || version != 1 { // the first row of a key supersedes nothing
				newest[id] = r
			}
			for len(newest) > maxKeys {
				high = low + (high-low)/2
				maps.DeleteFunc(newest, func(id keyID, _ backend.Revision) bool { return id[0] > high })
			}
			return false, err
		})
		if err == nil && len(newest) > 0 {
			err = sweep(ctx, b, 0, revision, func(r backend.Revision, tombstone bool, row []byte) (bool, error) {
				id, _, err := identify(row)
				last, tracked := newest[id]
				remove := tracked && (r.Less(last) || tombstone && r.Main < revision)
				if remove {
					freedBytes += int64(len(row)) + rowOverheadBytes
				}
				return remove, err
			})
		}
		if err != nil {
			break
		}
	}
	return freedBytes, err
}

var errChunkFull = errors.New("the chunk is full")

// sweep visits the rows of the revisions from first to last, and deletes those for which remove returns true.
func sweep(ctx context.Context, b *backend.Backend, first, last int64, remove func(r backend.Revision, tombstone bool, row []byte) (bool, error)) error {
	for next, more := firstRowOf(first), true; more; {
		var doomed [][]byte
		v, rows := b.View(), 0
		err := v.Scan(backend.Key, next, firstRowOf(last+1), func(key, row []byte) error {
			if rows++; rows > chunkRows {
				next = bytes.Clone(key)
				return errChunkFull
			}
			r, tombstone, err := backend.ParseRevisionKey(key)
			if err != nil {
				return err
			}
			ok, err := remove(r, tombstone, row)
			if ok {
				doomed = append(doomed, bytes.Clone(key))
			}
			return err
		})
		v.Close()
		if more = errors.Is(err, errChunkFull); err != nil && !more {
			return err
		}
		b.DeleteLater(backend.Key, doomed...)
		if err := errors.Join(b.Flush(), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}
