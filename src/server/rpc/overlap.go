package rpc

import (
	"bytes"
	"slices"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

// checkOverlap fails if a branch puts a key twice, or puts and deletes it: within one revision the order of such changes would decide
// the outcome. Deleting twice is harmless. The two branches of a nested transaction exclude each other, so both may change one key.
//
// All members must accept the same transactions, so the order of checks follows etcd. A branch's own deletes come first, then its
// nested transactions, and its own puts last. Each put is checked against the writes before it.
//
// One request can hold tens of thousands of writes. In any shape, n of them take O(n log² n).
func checkOverlap(ops []*pb.RequestOp) error {
	var w writes
	if count := w.survey(ops); count < 2 || len(w.keys) == 0 {
		return nil
	}
	slices.SortFunc(w.keys, bytes.Compare)
	w.keys = slices.CompactFunc(w.keys, bytes.Equal)
	w.steps = make([]int32, len(w.keys)+1)
	return w.addBranch(ops)
}

// writes counts, for each key that a transaction puts, the writes so far that cover it and may run together with the next one.
type writes struct {
	keys [][]byte // of all puts, sorted
	// steps is a Fenwick tree of the differences between the counts of adjacent keys. Element 0 is not used.
	steps []int32
	added []keySpan // in order
	// failsSmaller has the nested transactions whose failure branch has fewer writes than their success branch.
	failsSmaller map[*pb.TxnRequest]bool
}

// keySpan is writes.keys[from:to].
type keySpan struct{ from, to int }

// survey collects the keys of the puts, and returns the number of writes.
func (w *writes) survey(ops []*pb.RequestOp) (count int) {
	for _, op := range ops {
		switch r := op.GetRequest().(type) {
		case *pb.RequestOp_RequestPut:
			w.keys = append(w.keys, r.RequestPut.GetKey())
			count++
		case *pb.RequestOp_RequestDeleteRange:
			count++
		case *pb.RequestOp_RequestTxn:
			success, failure := w.survey(r.RequestTxn.GetSuccess()), w.survey(r.RequestTxn.GetFailure())
			if failure < success {
				if w.failsSmaller == nil {
					w.failsSmaller = map[*pb.TxnRequest]bool{}
				}
				w.failsSmaller[r.RequestTxn] = true
			}
			count += success + failure
		}
	}
	return count
}

func (w *writes) addBranch(ops []*pb.RequestOp) error {
	for _, op := range ops {
		if d := op.GetRequestDeleteRange(); d != nil {
			w.add(w.spanOf(d.Key, d.RangeEnd))
		}
	}
	for _, op := range ops {
		if nested := op.GetRequestTxn(); nested != nil {
			if err := w.addNested(nested); err != nil {
				return err
			}
		}
	}
	for _, op := range ops {
		if put := op.GetRequestPut(); put != nil {
			own := w.spanOf(put.Key, nil)
			if w.covered(own.from) {
				return rpctypes.ErrGRPCDuplicateKey
			}
			w.add(own)
		}
	}
	return nil
}

// addNested adds both branches of a nested transaction, and hides the first from the second. The smaller one goes first, so that a
// write is hidden at most log n times.
func (w *writes) addNested(r *pb.TxnRequest) error {
	smaller, larger := r.Success, r.Failure
	if w.failsSmaller[r] {
		smaller, larger = larger, smaller
	}
	before := len(w.added)
	if err := w.addBranch(smaller); err != nil {
		return err
	}
	hidden := w.added[before:]
	w.count(hidden, -1)
	defer w.count(hidden, 1)
	return w.addBranch(larger)
}

// spanOf returns the keys in a range. An open end, one zero byte, is compared literally, because etcd does not detect a put inside an
// open-ended delete.
func (w *writes) spanOf(key, end []byte) keySpan {
	from, found := slices.BinarySearchFunc(w.keys, key, bytes.Compare)
	to := from
	if len(end) > 0 {
		to, _ = slices.BinarySearchFunc(w.keys, end, bytes.Compare)
	} else if found {
		to++
	}
	return keySpan{from, max(from, to)}
}

func (w *writes) add(s keySpan) {
	w.added = append(w.added, s)
	w.count([]keySpan{s}, 1)
}

// count adds delta to the counts of the keys in each span.
func (w *writes) count(spans []keySpan, delta int32) {
	for _, s := range spans {
		for i := s.from + 1; i < len(w.steps); i += i & -i {
			w.steps[i] += delta
		}
		for i := s.to + 1; i < len(w.steps); i += i & -i {
			w.steps[i] -= delta
		}
	}
}

// covered reports whether the count of keys[index] is above 0.
func (w *writes) covered(index int) bool {
	var sum int32
	for i := index + 1; i > 0; i -= i & -i {
		sum += w.steps[i]
	}
	return sum > 0
}
