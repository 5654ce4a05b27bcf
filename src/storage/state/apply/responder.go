package apply

import (
	"bytes"
	"context"
	"errors"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/storage/mvcc"
)

// readMode says what becomes of the reads of a writing request. It never affects the state.
type readMode uint8

const (
	readNothing readMode = iota // nobody on this member waits for the response
	readSmall                   // the caller runs the large reads itself
	readAll
)

// What the reads of one request may cost the apply loop in mode readSmall.
const (
	inlineKeys  = 2048
	inlineBytes = 64 << 10
	// decodedBytes is the memory of a decoded key-value, besides its key and value.
	decodedBytes = 128
)

// A responder serves the reads of one writing request. It implements mvcc.Limiter.
type responder struct {
	mode      readMode
	keysLeft  int
	bytesLeft int64
	reads     *Reads // nil until a read is deferred; all later ones are deferred too
}

func newResponder(mode readMode) *responder {
	return &responder{mode: mode, keysLeft: inlineKeys, bytesLeft: inlineBytes}
}

// Visit implements mvcc.Limiter.
func (p *responder) Visit(keys int) bool {
	p.keysLeft -= keys
	return p.keysLeft >= 0
}

// Allocate implements mvcc.Limiter.
func (p *responder) Allocate(bytes int64) bool {
	p.bytesLeft -= bytes
	return p.bytesLeft >= 0
}

// Pace implements mvcc.Limiter.
func (p *responder) Pace() {}

// read completes r.Response with what txn sees now, or defers that.
func (p *responder) read(txn *mvcc.Txn, r Read) error {
	if p.mode == readNothing {
		return nil
	}
	// No limit covers the values that a sort compares.
	sortsValues := r.options.Target == mvcc.ByValue && len(r.end) > 0
	if p.mode == readAll || p.reads == nil && !sortsValues {
		if err := p.readInline(txn, &r); !errors.Is(err, mvcc.ErrLimit) {
			return err
		}
	}
	p.deferRead(txn, r)
	return nil
}

func (p *responder) readInline(txn *mvcc.Txn, r *Read) error {
	o := r.options
	if o.Transient = true; p.mode == readSmall {
		o.Limiter = p
	}
	var kvs []*mvccpb.KeyValue
	info, err := txn.Range(context.Background(), r.key, r.end, o, func(kv []byte) error {
		if p.mode == readSmall && !p.Allocate(int64(len(kv))+decodedBytes) {
			return mvcc.ErrLimit
		}
		return appendTo(&kvs)(kv)
	})
	if err != nil {
		return err
	}
	switch response := r.Response.(type) {
	case *pb.RangeResponse:
		response.Kvs, response.Count, response.More = kvs, info.Count, info.More
	case *pb.DeleteRangeResponse:
		response.PrevKvs = kvs
	case *pb.PutResponse:
		if len(kvs) > 0 {
			response.PrevKv = kvs[0]
		}
	}
	return nil
}

func (p *responder) deferRead(txn *mvcc.Txn, r Read) {
	if response, ok := r.Response.(*pb.RangeResponse); ok && r.options.Revision <= 0 {
		// Counting takes logarithmic time now, and a scan of the whole interval once the store has changed.
		response.Count, r.options.NoCount = txn.Count(r.key, r.end), true
		if r.options.CountOnly {
			return
		}
	}
	if p.reads == nil {
		p.reads = new(Reads)
	}
	// The request may alias the log entry.
	r.pin, r.key, r.end = txn.Pin(r.options.Revision), bytes.Clone(r.key), bytes.Clone(r.end)
	p.reads.List, p.reads.pins = append(p.reads.List, r), append(p.reads.pins, r.pin)
}

// attach adds the deferred reads to the result of the request. A request that fails has none, since it fails before it runs.
func (p *responder) attach(r Result) Result {
	r.Reads = p.reads
	return r
}
