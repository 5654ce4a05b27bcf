package grpcproxy

import (
	"context"
	"errors"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/client/clientv3util"
	"quoin.dev/client/leasing"
	"quoin.dev/client/namespace"
	"quoin.dev/client/ordering"

	"quoin.dev/proxy/internal/upstream"
)

// changesKV reports whether any option wraps the cluster's KV.
func (o *Options) changesKV() bool {
	return o.Namespace != "" || o.LeasingPrefix != "" || o.Ordering
}

// wrap installs the configured wrappers around the client's KV, Watcher and Lease, which the proxy itself also uses. It returns a
// cleanup function.
func (c *cluster) wrap(o *Options) (func(), error) {
	c.KV = client.NewKVFromKVClient(pb.NewKVClient(c), c.Client)
	if o.Ordering {
		c.KV = ordering.NewKV(c.KV, ordering.NewOrderViolationSwitchEndpointClosure(c.Client))
	}
	if o.Namespace != "" {
		c.KV = namespace.NewKV(c.KV, o.Namespace)
		c.Watcher = namespace.NewWatcher(c.Watcher, o.Namespace)
		c.Lease = namespace.NewLease(c.Lease, o.Namespace)
	}
	if o.LeasingPrefix == "" {
		return func() {}, nil
	}
	var end func()
	var err error
	c.leased, end, err = leasing.NewKV(c.Client, o.LeasingPrefix)
	return end, err
}

// kvClient returns the cluster's KV service as this proxy's clients see it.
func (c *cluster) kvClient(o *Options) pb.KVClient {
	if !o.changesKV() {
		return pb.NewKVClient(c)
	}
	kv := statusErrors{clientv3util.NewKVClient(c.KV)}
	if c.leased == nil {
		return kv
	}
	return leasedKV{KVClient: statusErrors{clientv3util.NewKVClient(c.leased)}, direct: kv}
}

// leasedKV serves reads from the leasing cache. Reads with a token bypass it, because permissions differ between users.
type leasedKV struct {
	pb.KVClient
	direct pb.KVClient
}

// Range implements pb.KVClient.
func (l leasedKV) Range(ctx context.Context, r *pb.RangeRequest, opts ...grpc.CallOption) (*pb.RangeResponse, error) {
	if upstream.Token(ctx) != "" {
		return l.direct.Range(ctx, r, opts...)
	}
	return l.KVClient.Range(ctx, r, opts...)
}

// statusErrors converts the errors of package client to gRPC status errors.
type statusErrors struct{ pb.KVClient }

func wireError(err error) error {
	var answered rpctypes.EtcdError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &answered):
		return status.Error(answered.Code(), answered.Error())
	case errors.Is(err, ordering.ErrNoGreaterRev):
		return status.Error(codes.Unavailable, err.Error())
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return status.FromContextError(err).Err()
	}
	return err
}

// Range implements pb.KVClient.
func (k statusErrors) Range(ctx context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (*pb.RangeResponse, error) {
	resp, err := k.KVClient.Range(ctx, r)
	return resp, wireError(err)
}

// Put implements pb.KVClient.
func (k statusErrors) Put(ctx context.Context, r *pb.PutRequest, _ ...grpc.CallOption) (*pb.PutResponse, error) {
	resp, err := k.KVClient.Put(ctx, r)
	return resp, wireError(err)
}

// DeleteRange implements pb.KVClient.
func (k statusErrors) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest, _ ...grpc.CallOption) (*pb.DeleteRangeResponse, error) {
	resp, err := k.KVClient.DeleteRange(ctx, r)
	return resp, wireError(err)
}

// Txn implements pb.KVClient.
func (k statusErrors) Txn(ctx context.Context, r *pb.TxnRequest, _ ...grpc.CallOption) (*pb.TxnResponse, error) {
	resp, err := k.KVClient.Txn(ctx, r)
	return resp, wireError(err)
}

// Compact implements pb.KVClient.
func (k statusErrors) Compact(ctx context.Context, r *pb.CompactionRequest, _ ...grpc.CallOption) (*pb.CompactionResponse, error) {
	resp, err := k.KVClient.Compact(ctx, r)
	return resp, wireError(err)
}

// RangeStream implements pb.KVClient.
func (k statusErrors) RangeStream(ctx context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (grpc.ServerStreamingClient[pb.RangeStreamResponse], error) {
	parts, err := k.KVClient.RangeStream(ctx, r)
	if err != nil {
		return nil, wireError(err)
	}
	return statusErrorParts{parts}, nil
}

type statusErrorParts struct {
	grpc.ServerStreamingClient[pb.RangeStreamResponse]
}

// Recv implements grpc.ServerStreamingClient.
func (p statusErrorParts) Recv() (*pb.RangeStreamResponse, error) {
	part, err := p.ServerStreamingClient.Recv()
	return part, wireError(err)
}
