package namespace

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/client/clientv3util"
)

// NewKV wraps kv to add the prefix to the keys in requests and strip it from responses.
func NewKV(kv client.KV, prefix string) client.KV {
	return client.NewKVFromKVClient(&prefixClient{clientv3util.NewKVClient(kv), prefix}, nil)
}

// prefixClient adds the prefix to requests and strips it from responses. It modifies requests in place, since the client builds
// one per call. It replaces key slices rather than writing to them, so the caller's data is unchanged.
type prefixClient struct {
	pb.KVClient
	prefix string
}

func (n *prefixClient) Range(ctx context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (*pb.RangeResponse, error) {
	if err := n.addPrefix(&r.Key, &r.RangeEnd); err != nil {
		return nil, err
	}
	resp, err := n.KVClient.Range(ctx, r)
	if err != nil {
		return nil, err
	}
	resp.Kvs = unprefixKVs(n.prefix, resp.Kvs)
	return resp, nil
}

func (n *prefixClient) Put(ctx context.Context, r *pb.PutRequest, _ ...grpc.CallOption) (*pb.PutResponse, error) {
	if err := n.addPrefix(&r.Key, nil); err != nil {
		return nil, err
	}
	resp, err := n.KVClient.Put(ctx, r)
	if err != nil {
		return nil, err
	}
	resp.PrevKv = unprefixKV(n.prefix, resp.PrevKv)
	return resp, nil
}

func (n *prefixClient) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest, _ ...grpc.CallOption) (*pb.DeleteRangeResponse, error) {
	if err := n.addPrefix(&r.Key, &r.RangeEnd); err != nil {
		return nil, err
	}
	resp, err := n.KVClient.DeleteRange(ctx, r)
	if err != nil {
		return nil, err
	}
	resp.PrevKvs = unprefixKVs(n.prefix, resp.PrevKvs)
	return resp, nil
}

func (n *prefixClient) Txn(ctx context.Context, r *pb.TxnRequest, _ ...grpc.CallOption) (*pb.TxnResponse, error) {
	if err := n.prefixTxn(r); err != nil {
		return nil, err
	}
	resp, err := n.KVClient.Txn(ctx, r)
	if err != nil {
		return nil, err
	}
	n.unprefixTxn(resp)
	return resp, nil
}

func (n *prefixClient) RangeStream(ctx context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (grpc.ServerStreamingClient[pb.RangeStreamResponse], error) {
	r = proto.CloneOf(r) // the client sends it again when the stream fails
	if err := n.addPrefix(&r.Key, &r.RangeEnd); err != nil {
		return nil, err
	}
	inner, err := n.KVClient.RangeStream(ctx, r)
	if err != nil {
		return nil, err
	}
	return clientv3util.OnParts(inner, func(part *pb.RangeResponse) { part.Kvs = unprefixKVs(n.prefix, part.Kvs) }), nil
}
