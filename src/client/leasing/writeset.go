package leasing

import (
	"bytes"
	"slices"

	pb "quoin.dev/api/etcdserverpb"
)

// maxIntervals bounds the conditions of a request. Members limit them too, possibly below the default of 128.
const maxIntervals = 64

// fromKey is the range end that means all keys >= the start key.
const fromKey = "\x00"

// interval is a key range in wire format: an empty end means a single key, and fromKey means all keys >= key.
type interval struct{ key, end []byte }

// writeSet returns the disjoint intervals that any branch of op may write. If there are more than maxIntervals, it returns one
// interval that covers them all.
func writeSet(op *pb.RequestOp) []interval {
	all := collect(nil, op)
	slices.SortFunc(all, func(a, b interval) int { return bytes.Compare(a.key, b.key) })
	merged := all[:0]
	for _, i := range all {
		if n := len(merged); n > 0 && merged[n-1].contains(i.key) {
			merged[n-1] = merged[n-1].union(i)
		} else {
			merged = append(merged, i)
		}
	}
	if len(merged) <= maxIntervals {
		return merged
	}
	around := merged[0]
	for _, i := range merged[1:] {
		around = around.union(i)
	}
	return []interval{around}
}

func collect(all []interval, op *pb.RequestOp) []interval {
	switch r := op.Request.(type) {
	case *pb.RequestOp_RequestPut:
		all = append(all, interval{key: r.RequestPut.Key})
	case *pb.RequestOp_RequestDeleteRange:
		all = append(all, interval{r.RequestDeleteRange.Key, r.RequestDeleteRange.RangeEnd})
	case *pb.RequestOp_RequestTxn:
		for _, op := range slices.Concat(r.RequestTxn.Success, r.RequestTxn.Failure) {
			all = collect(all, op)
		}
	}
	return all
}

func (i interval) contains(key []byte) bool {
	switch string(i.end) {
	case "":
		return bytes.Equal(key, i.key)
	case fromKey:
		return true // assumes key >= i.key
	}
	return bytes.Compare(key, i.end) < 0
}

// union returns the interval that covers i and j. j must not start before i.
func (i interval) union(j interval) interval {
	if len(i.end) == 0 && len(j.end) == 0 && bytes.Equal(i.key, j.key) {
		return i
	}
	a, b := i.exclusiveEnd(), j.exclusiveEnd()
	if string(a) == fromKey || string(b) != fromKey && bytes.Compare(a, b) >= 0 {
		return interval{i.key, a}
	}
	return interval{i.key, b}
}

// exclusiveEnd returns a non-empty range end, even for a single key.
func (i interval) exclusiveEnd() []byte {
	if len(i.end) == 0 {
		return append(bytes.Clone(i.key), 0) // the next possible key
	}
	return i.end
}
