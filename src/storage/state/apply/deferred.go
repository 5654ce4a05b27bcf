package apply

import (
	"context"
	"errors"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/mvcc"
)

// ErrStateReplaced means that a snapshot replaced the state before a deferred read ran.
var ErrStateReplaced = errors.New("etcdserver: a snapshot replaced the state of this member")

// Reads are the deferred reads of one request. They hold back the deletions of compactions until Release.
type Reads struct {
	// List is in the order of the operations in the response.
	List []Read
	pins []*mvcc.Pin
}

// Release ends the use of the reads. It accepts nil, and further calls do nothing.
func (r *Reads) Release() {
	if r == nil {
		return
	}
	for _, p := range r.pins {
		p.Release()
	}
}

// Measure returns the cost of running the reads one after another. It skips the remaining reads once that exceeds maxBytes.
// Errors: those of Read.Run.
func (r *Reads) Measure(ctx context.Context, s *State, limiter mvcc.Limiter, maxBytes int64) (sum mvcc.Cost, err error) {
	for i := 0; i < len(r.List) && sum.Bytes <= maxBytes; i++ {
		read := &r.List[i]
		if read.pin.Store() != s.KV {
			return sum, ErrStateReplaced
		}
		o := read.options
		o.Limiter = limiter
		cost, err := read.pin.Measure(ctx, read.key, read.end, o)
		if err != nil {
			return sum, err
		}
		addCost(&sum, cost)
	}
	return sum, nil
}

func addCost(sum *mvcc.Cost, c mvcc.Cost) {
	*sum = mvcc.Cost{Kvs: sum.Kvs + c.Kvs, Bytes: sum.Bytes + c.Bytes, WorkBytes: max(sum.WorkBytes, c.WorkBytes)}
}

// A Read yields the key-values that are missing from the response of one operation, as that operation would have seen them.
type Read struct {
	// Response is a *pb.RangeResponse, *pb.PutResponse or *pb.DeleteRangeResponse within the response of the request.
	Response any

	pin      *mvcc.Pin
	key, end []byte
	options  mvcc.RangeOptions
}

// Run passes the encoded key-values to emit, and sets More and Count of a range's response. It may be repeated. s must be the
// member's current state, and limiter may be nil. Errors: ErrStateReplaced and those of mvcc.Store.Range.
func (r *Read) Run(ctx context.Context, s *State, limiter mvcc.Limiter, emit func(kv []byte) error) error {
	if r.pin.Store() != s.KV {
		return ErrStateReplaced
	}
	o := r.options
	o.Limiter = limiter
	info, err := r.pin.Range(ctx, r.key, r.end, o, emit)
	if response, ok := r.Response.(*pb.RangeResponse); ok && err == nil {
		if response.More = info.More; !o.NoCount {
			response.Count = info.Count
		}
	}
	return err
}
