package ordering

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/client/clientv3util"
)

// OrderViolationFunc is called when a response is older than prevRev, the revision of an earlier response. It returns nil to
// retry the request, or an error for the caller. It may be called concurrently.
type OrderViolationFunc func(op client.Op, resp client.OpResponse, prevRev int64) error

// NewKV returns a KV whose reads are never older than a revision it has already returned.
//
// It never retries writes. It cannot retry GetStream, which delivers keys before their revision is known. GetStream is therefore
// always linearizable, even with client.WithSerializable.
func NewKV(kv client.KV, orderViolationFunc OrderViolationFunc) client.KV {
	o := &ordered{KV: kv, onViolation: orderViolationFunc}
	return client.NewKVFromKVClient(&streamClient{clientv3util.NewKVClient(o), o}, nil)
}

// ordered checks the order of revisions. It is called only through Do, Compact and GetStream.
type ordered struct {
	client.KV
	onViolation OrderViolationFunc
	newest      atomic.Int64 // highest revision returned
}

func (o *ordered) Do(ctx context.Context, op client.Op) (client.OpResponse, error) {
	for {
		known := o.newest.Load()
		resp, err := o.KV.Do(ctx, op)
		if err != nil {
			return client.OpResponse{}, err
		}
		revision := header(resp).GetRevision()
		if revision >= known || !isReadOnly(op) {
			o.observeRevision(revision)
			return resp, nil
		}
		if err := o.onViolation(op, resp, known); err != nil {
			return client.OpResponse{}, err
		}
		if err := ctx.Err(); err != nil { // the callback may be the only step that blocks
			return client.OpResponse{}, err
		}
	}
}

// observeRevision records a revision that is returned to the caller.
func (o *ordered) observeRevision(revision int64) {
	for {
		newest := o.newest.Load()
		if revision <= newest || o.newest.CompareAndSwap(newest, revision) {
			return
		}
	}
}

func header(r client.OpResponse) *pb.ResponseHeader {
	switch {
	case r.Get() != nil:
		return r.Get().Header
	case r.Put() != nil:
		return r.Put().Header
	case r.Del() != nil:
		return r.Del().Header
	}
	return r.Txn().GetHeader()
}

func isReadOnly(op client.Op) bool {
	if !op.IsTxn() {
		return op.IsGet()
	}
	_, then, alt := op.Txn()
	for _, branch := range [][]client.Op{then, alt} {
		for _, op := range branch {
			if !isReadOnly(op) {
				return false
			}
		}
	}
	return true
}

// streamClient makes range streams linearizable and records their revision, which needs access to the wire messages.
type streamClient struct {
	pb.KVClient
	o *ordered
}

func (r *streamClient) RangeStream(ctx context.Context, request *pb.RangeRequest, _ ...grpc.CallOption) (grpc.ServerStreamingClient[pb.RangeStreamResponse], error) {
	request = proto.CloneOf(request)
	request.Serializable = false
	inner, err := r.KVClient.RangeStream(ctx, request)
	if err != nil {
		return nil, err
	}
	return clientv3util.OnParts(inner, func(part *pb.RangeResponse) { r.o.observeRevision(part.Header.GetRevision()) }), nil
}
