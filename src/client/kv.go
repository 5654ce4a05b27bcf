package client

import (
	"context"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

// Responses of the KV RPCs.
type (
	CompactResponse = pb.CompactionResponse
	PutResponse     = pb.PutResponse
	GetResponse     = pb.RangeResponse
	DeleteResponse  = pb.DeleteRangeResponse
	TxnResponse     = pb.TxnResponse
)

// KV reads and writes keys.
type KV interface {
	// Put sets the value of a key. Both may hold any bytes; the key must not be empty.
	Put(ctx context.Context, key, val string, opts ...OpOption) (*PutResponse, error)

	// Get reads a key or, with WithRange, WithPrefix or WithFromKey, a key range. It is linearizable unless WithSerializable is
	// given. WithRev reads a past revision and fails with rpctypes.ErrCompacted if that is compacted. A missing key is not an
	// error: Kvs is empty.
	Get(ctx context.Context, key string, opts ...OpOption) (*GetResponse, error)

	// GetStream is like Get, for ranges too large for one response. It supports only key order and no revision filters, and
	// requires members of version 3.7. Use GetStream.Chan to read the parts from a channel, as in etcd's client.
	GetStream(ctx context.Context, key string, opts ...OpOption) (*GetStream, error)

	// Delete deletes a key, or with WithRange, WithPrefix or WithFromKey a key range.
	Delete(ctx context.Context, key string, opts ...OpOption) (*DeleteResponse, error)

	// Compact discards the versions that were overwritten or deleted before the revision.
	Compact(ctx context.Context, rev int64, opts ...CompactOption) (*CompactResponse, error)

	// Do runs an operation made by OpGet, OpPut, OpDelete or OpTxn.
	Do(ctx context.Context, op Op) (OpResponse, error)

	// Txn begins a transaction.
	Txn(ctx context.Context) Txn
}

// OpResponse is the result of KV.Do. Of its methods Put, Get, Del and Txn, the one that matches the operation returns the
// response and the others return nil. A custom KV can build one with the OpResponse method of each response type.
type OpResponse = pb.OpResponse

type kv struct {
	remote pb.KVClient
	c      *Client
}

// NewKV returns the KV of a client's connection.
func NewKV(c *Client) KV { return &kv{pb.NewKVClient(c.conn), c} }

// NewKVFromKVClient returns a KV over a generated client, for instance that of an in-process server. c, which may be nil,
// supplies the retry settings for reads.
func NewKVFromKVClient(remote pb.KVClient, c *Client) KV { return &kv{remote, clientOrDefault(c)} }

func (k *kv) Put(ctx context.Context, key, val string, opts ...OpOption) (*PutResponse, error) {
	resp, err := k.remote.Put(ctx, OpPut(key, val, opts...).putRequest())
	return resp, ContextError(ctx, err)
}

func (k *kv) Get(ctx context.Context, key string, opts ...OpOption) (*GetResponse, error) {
	resp, err := k.get(ctx, OpGet(key, opts...))
	return resp, ContextError(ctx, err)
}

func (k *kv) get(ctx context.Context, op Op) (*GetResponse, error) {
	if !op.IsSortOptionValid() {
		return nil, rpctypes.ErrInvalidSortOption
	}
	return k.remote.Range(ctx, op.rangeRequest())
}

func (k *kv) Delete(ctx context.Context, key string, opts ...OpOption) (*DeleteResponse, error) {
	resp, err := k.remote.DeleteRange(ctx, OpDelete(key, opts...).deleteRequest())
	return resp, ContextError(ctx, err)
}

func (k *kv) Compact(ctx context.Context, rev int64, opts ...CompactOption) (*CompactResponse, error) {
	resp, err := k.remote.Compact(ctx, OpCompact(rev, opts...).request())
	return resp, ContextError(ctx, err)
}

func (k *kv) Do(ctx context.Context, op Op) (OpResponse, error) {
	switch op.kind {
	case kindGet:
		r, err := k.get(ctx, op)
		return responseOf(ctx, r, err)
	case kindPut:
		r, err := k.remote.Put(ctx, op.putRequest())
		return responseOf(ctx, r, err)
	case kindDelete:
		r, err := k.remote.DeleteRange(ctx, op.deleteRequest())
		return responseOf(ctx, r, err)
	case kindTxn:
		r, err := k.remote.Txn(ctx, op.txnRequest())
		return responseOf(ctx, r, err)
	}
	panic(unknownOp)
}

func responseOf(ctx context.Context, r interface{ OpResponse() OpResponse }, err error) (OpResponse, error) {
	if err != nil {
		return OpResponse{}, ContextError(ctx, err)
	}
	return r.OpResponse(), nil
}

// CompactOp is a compaction.
type CompactOp struct {
	revision int64
	physical bool
}

// CompactOption configures a compaction.
type CompactOption func(*CompactOp)

// OpCompact returns a compaction at a revision.
func OpCompact(rev int64, opts ...CompactOption) CompactOp {
	op := CompactOp{revision: rev}
	for _, opt := range opts {
		opt(&op)
	}
	return op
}

// WithCompactPhysical makes Compact wait until the responding member has removed the data from its disk.
func WithCompactPhysical() CompactOption { return func(op *CompactOp) { op.physical = true } }

func (op CompactOp) request() *pb.CompactionRequest {
	return &pb.CompactionRequest{Revision: op.revision, Physical: op.physical}
}
