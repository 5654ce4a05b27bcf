package mvcc

import (
	"context"
	"math/bits"
)

// Cost is an upper bound of the memory that a range needs.
type Cost struct {
	// Kvs is the number of key-values in the result.
	Kvs int64
	// Bytes is their size as a repeated field of a protobuf message.
	Bytes int64
	// WorkBytes is the working memory of a sort, which is free again when the range returns.
	WorkBytes int64
}

func (c *Cost) add(kvBytes int64) {
	c.Kvs++
	c.Bytes += framed(kvBytes)
}

// framed adds the tag and length of a field.
func framed(kvBytes int64) int64 { return int64(sizeBytesField(int(kvBytes))) }

// Measure returns the cost of the same call of Range, from the index alone. Bytes exceeds the real size by under 0.05%, and by up to
// 10 bytes for each leased key of a keys-only range. If a sort by value or a sort with a limit above 4,096 leaves out keys, Measure
// assumes that it keeps the largest. It does not call Allocate of the Limiter. Errors: those of Range.
func (s *Store) Measure(ctx context.Context, key, end []byte, o RangeOptions) (Cost, error) {
	return (&rangeReader{s: s, ctx: ctx, o: o}).measure(key, end)
}

func (r *rangeReader) measure(key, end []byte) (Cost, error) {
	r.cost, r.o.NoCount = new(Cost), true
	if r.o.CountOnly {
		end = nil // only the revision is left to check
	}
	_, err := r.run(key, end)
	return *r.cost, err
}

// size returns an upper bound of the size of the key-value that put emits.
func (r *rangeReader) size(e *entry) int64 {
	if !r.o.KeysOnly {
		return int64(e.rowBytes)
	}
	kv := e.keyOnly(0)
	if e.leased {
		kv.lease = -1 // has the longest encoding
	}
	return int64(kv.size())
}

// measureMaxSorted bounds the entries that Measure keeps to find out exactly which keys a sort returns.
const measureMaxSorted = 4096

func (r *rangeReader) measuresBySorting() bool {
	return r.o.Target != ByValue && r.o.Limit > 0 && r.o.Limit <= measureMaxSorted
}

// measureUnsorted measures a sort in constant memory, as if it returned the largest key-values. It is called with the lock held and
// releases it.
func (r *rangeReader) measureUnsorted() error {
	// The sizes in class i have i bits.
	var classes [64]struct{ kvs, bytes, largest int64 }
	var all int64
	err := r.each(r.candidates(), 0, func(e *entry) error {
		size := framed(r.size(e))
		c := &classes[bits.Len64(uint64(size))]
		c.kvs, c.bytes, c.largest = c.kvs+1, c.bytes+size, max(c.largest, size)
		all++
		return nil
	})
	r.cost.Kvs = all
	if r.o.Limit > 0 {
		r.cost.Kvs = min(all, r.o.Limit)
	}
	for i, left := len(classes)-1, r.cost.Kvs; left > 0; i-- {
		n := min(left, classes[i].kvs)
		r.cost.Bytes += min(classes[i].bytes, n*classes[i].largest)
		left -= n
	}
	_, r.cost.WorkBytes = sortSpace(&r.o, all)
	return err
}
