package mvcc

import (
	"context"
	"fmt"

	"quoin.dev/storage/mvcc/index"
)

// Space calls fn in key order for every key that has rows, including deleted keys that are not compacted yet. liveBytes is the size
// of the key's current row, or 0 if it is deleted. historyBytes is the size of all its other rows, and revisions counts both kinds.
// Sizes exclude the overhead of the database file, and may be rounded up by 0.05%.
//
// Space reads only the index, in small chunks, so different keys may be seen at different revisions. fn runs without a lock. It
// must not modify key, and should copy what it retains. Error: the context's.
func (s *Store) Space(ctx context.Context, fn func(key []byte, liveBytes, historyBytes, revisions int64)) error {
	var cursor index.UsageCursor
	chunk := make([]index.Usage, 0, s.chunkKeys+1)
	for done := false; !done; chunk = chunk[:0] {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("measure the space of keys: %w", err)
		}
		s.mu.RLock()
		done = s.index.Usage(&cursor, s.chunkKeys, func(u index.Usage) { chunk = append(chunk, u) })
		s.mu.RUnlock()
		for _, u := range chunk {
			tombstone := keyValue{key: u.Key}
			fn(u.Key, u.LiveBytes, u.HistoryBytes+u.Tombstones*int64(tombstone.size()), u.Revisions)
		}
	}
	return nil
}
