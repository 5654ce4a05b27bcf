package mvcc

import (
	"context"
	"fmt"
	"math/bits"
	"os"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc/index"
)

// What the database file needs besides the rows.
const (
	// pageElementBytes is bbolt's header of a row.
	pageElementBytes = 16
	// A defragmentation leaves up to an eighth of each leaf unused, and branch pages add a little.
	paddingDivisor = 16
	// fixedPages are the meta pages, the freelist and the small buckets.
	fixedPages = 6
)

// ageBits is the precision of the ages in a Footprint: 1 part in 64.
const ageBits = 6

// A Footprint estimates, to within about 7%, the size of the database after a defragmentation, and how compactions would reduce it.
// It does not count leases and users.
type Footprint struct {
	// Bytes is the whole size. HistoryBytes is the part that a compaction at Revision would remove.
	Bytes, HistoryBytes int64
	// Revision and CompactRevision are those of the store when it was measured.
	Revision, CompactRevision int64

	// byAge holds the history by how many revisions before Revision it was superseded; see ageClass.
	byAge []int64
}

// Footprint measures the store. It reads only the index, in small chunks, so it counts some of the writes that arrive meanwhile.
// Error: the context's.
func (s *Store) Footprint(ctx context.Context) (Footprint, error) {
	s.mu.RLock()
	f := footprintRows{Revision: s.current.Load(), CompactRevision: s.compacted.Load(), Bytes: fixedPages * int64(os.Getpagesize())}
	s.mu.RUnlock()
	cursor := index.UsageCursor{Rows: &f}
	for done := false; !done; {
		if err := ctx.Err(); err != nil {
			return Footprint{}, fmt.Errorf("measure the history: %w", err)
		}
		s.mu.RLock()
		done = s.index.Usage(&cursor, s.chunkKeys, func(index.Usage) {})
		s.mu.RUnlock()
	}
	return Footprint(f), nil
}

// footprintRows is a Footprint that is being measured.
type footprintRows Footprint

// VisitRow implements index.RowVisitor.
func (f *footprintRows) VisitRow(key []byte, rowBytes, droppedAt int64) {
	if droppedAt != 0 && droppedAt <= f.CompactRevision {
		return // a running compaction is about to remove it
	}
	if rowBytes == 0 {
		tombstone := keyValue{key: key}
		rowBytes = int64(tombstone.size())
	}
	bytes := rowBytes + backend.RevisionKeyBytes + pageElementBytes
	bytes += bytes / paddingDivisor
	f.Bytes += bytes
	if droppedAt == 0 || droppedAt > f.Revision {
		return
	}
	class := ageClass(f.Revision - droppedAt)
	for len(f.byAge) <= class {
		f.byAge = append(f.byAge, 0)
	}
	f.byAge[class] += bytes
	f.HistoryBytes += bytes
}

// RevisionKeeping returns the revision to compact at so that at most keepBytes of history remain. It keeps at least 98% of the
// revisions that would fit. It returns CompactRevision if all history fits.
func (f Footprint) RevisionKeeping(keepBytes int64) int64 {
	for class, bytes := range f.byAge {
		if keepBytes -= bytes; keepBytes < 0 && bytes > 0 {
			return f.Revision - lowestAge(class)
		}
	}
	return f.CompactRevision
}

// ageClass numbers ages in floating point: small ages have a class each, and larger ones share one with their neighbors.
func ageClass(age int64) int {
	shift := max(bits.Len64(uint64(age))-ageBits-1, 0)
	return shift<<ageBits + int(age>>shift)
}

// lowestAge is the inverse of ageClass.
func lowestAge(class int) int64 {
	shift := max(class>>ageBits-1, 0)
	return int64(class-shift<<ageBits) << shift
}
