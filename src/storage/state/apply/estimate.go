package apply

import (
	"bytes"
	"context"
	"errors"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/mvcc"
)

// Estimate returns the cost of the key-values in the response to a transaction or delete, if it were applied now. It evaluates the
// comparisons and measures only the branches that they select. It changes nothing, and any goroutine may call it. A range at an
// invalid revision costs nothing, and so do the reads after maxBytes is exceeded. Errors: mvcc.ErrLimit and the context's.
func (s *State) Estimate(ctx context.Context, r *pb.InternalRaftRequest, limiter mvcc.Limiter, maxBytes int64) (mvcc.Cost, error) {
	e := estimate{ctx: ctx, pin: s.KV.Pin(), limiter: limiter, maxBytes: maxBytes}
	defer e.pin.Release()
	var err error
	switch {
	case r.Txn != nil:
		err = e.txn(r.Txn)
	case r.DeleteRange != nil:
		err = e.delete(r.DeleteRange)
	}
	if errors.Is(err, mvcc.ErrCompacted) || errors.Is(err, mvcc.ErrFutureRevision) {
		return mvcc.Cost{}, nil // the request will fail as a whole
	}
	return e.sum, err
}

const (
	// estimateMaxWrites bounds the earlier puts, and the earlier deletes, that each read is compared with.
	estimateMaxWrites = 128
	// rowOverheadBytes is the most that a row and its framing add to a key and a value.
	rowOverheadBytes = 64
)

// An estimate adds up the reads of one request. The store does not have the request's own writes, so it corrects for those.
type estimate struct {
	ctx      context.Context
	pin      *mvcc.Pin
	limiter  mvcc.Limiter
	maxBytes int64

	puts    []*pb.PutRequest
	deletes []*pb.DeleteRangeRequest
	sum     mvcc.Cost
}

func (e *estimate) txn(r *pb.TxnRequest) error {
	succeeded, err := allHold(e.ctx, e.pin, e.limiter, r.Compare)
	if err != nil {
		return err
	}
	for _, op := range branch(r, succeeded) {
		switch op := op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			err = e.read(op.RequestRange.Key, op.RequestRange.RangeEnd, RangeOptions(op.RequestRange))
		case *pb.RequestOp_RequestPut:
			err = e.put(op.RequestPut)
		case *pb.RequestOp_RequestDeleteRange:
			err = e.delete(op.RequestDeleteRange)
		case *pb.RequestOp_RequestTxn:
			err = e.txn(op.RequestTxn)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (e *estimate) put(r *pb.PutRequest) (err error) {
	if r.PrevKv {
		err = e.read(r.Key, nil, mvcc.RangeOptions{})
	}
	if len(e.puts) < estimateMaxWrites {
		e.puts = append(e.puts, r)
	}
	return err
}

func (e *estimate) delete(r *pb.DeleteRangeRequest) (err error) {
	if r.PrevKv {
		err = e.read(r.Key, r.RangeEnd, mvcc.RangeOptions{})
	}
	if len(e.deletes) < estimateMaxWrites {
		e.deletes = append(e.deletes, r)
	}
	return err
}

func (e *estimate) read(key, end []byte, o mvcc.RangeOptions) error {
	if e.sum.Bytes > e.maxBytes {
		return nil
	}
	if o.Revision <= 0 && !o.CountOnly {
		for _, p := range e.puts {
			if covers(key, end, p.Key, nil) {
				e.sum.Kvs++
				e.sum.Bytes += int64(len(p.Key)) + rowOverheadBytes
				if !o.KeysOnly {
					e.sum.Bytes += int64(len(p.Value))
				}
			}
		}
		for _, d := range e.deletes {
			if covers(d.Key, d.RangeEnd, key, end) {
				return nil
			}
		}
	}
	o.Limiter = e.limiter
	cost, err := e.pin.Measure(e.ctx, key, end, o)
	addCost(&e.sum, cost)
	return err
}

// covers reports whether the first range contains all keys of the second.
func covers(key, end, innerKey, innerEnd []byte) bool {
	unbounded := func(end []byte) bool { return len(end) == 1 && end[0] == 0 }
	switch {
	case len(end) == 0:
		return len(innerEnd) == 0 && bytes.Equal(key, innerKey)
	case bytes.Compare(innerKey, key) < 0:
		return false
	case unbounded(end):
		return true
	case len(innerEnd) == 0:
		return bytes.Compare(innerKey, end) < 0
	}
	return !unbounded(innerEnd) && bytes.Compare(innerEnd, end) <= 0
}
