package grpcproxy

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/proxy/internal/upstream"
)

// kvServer forwards decoded calls to a wrapped KV, with the caller's credentials. Range is in reads.go.
type kvServer struct {
	pb.UnimplementedKVServer
	cluster pb.KVClient
}

// Put implements pb.KVServer.
func (s kvServer) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	return s.cluster.Put(upstream.Forward(ctx), r)
}

// DeleteRange implements pb.KVServer.
func (s kvServer) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	return s.cluster.DeleteRange(upstream.Forward(ctx), r)
}

// Txn implements pb.KVServer.
func (s kvServer) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	return s.cluster.Txn(upstream.Forward(ctx), r)
}

// Compact implements pb.KVServer.
func (s kvServer) Compact(ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	return s.cluster.Compact(upstream.Forward(ctx), r)
}

// RangeStream forwards each chunk as it arrives, so the proxy never holds more than one.
func (s kvServer) RangeStream(r *pb.RangeRequest, to grpc.ServerStreamingServer[pb.RangeStreamResponse]) error {
	from, err := s.cluster.RangeStream(upstream.Forward(to.Context()), r)
	if err != nil {
		return err
	}
	for {
		part, err := from.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := to.Send(part); err != nil {
			return err
		}
	}
}
