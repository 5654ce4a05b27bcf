package scratch

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protodelim"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
)

var errOnlyGet = status.Error(codes.Unimplemented, "a snapshot or a backup supports only Get")

// rangeConn is a gRPC connection that sends range requests through the pipes of `quoinutl ranges`.
type rangeConn struct {
	source *Source
	turn   chan struct{} // holds a value during an exchange
}

func newKV(s *Source) client.KV {
	return client.NewKVFromKVClient(pb.NewKVClient(&rangeConn{s, make(chan struct{}, 1)}), nil)
}

func (*rangeConn) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errOnlyGet
}

func (c *rangeConn) Invoke(ctx context.Context, _ string, args, reply any, _ ...grpc.CallOption) error {
	request, isRange := args.(*pb.RangeRequest)
	switch { // quoinutl would exit on a request that it cannot answer
	case !isRange:
		return errOnlyGet
	case len(request.Key) == 0:
		return rpctypes.ErrGRPCEmptyKey
	case request.Revision > c.source.Revision:
		return rpctypes.ErrGRPCFutureRev
	case request.Revision > 0 && request.Revision < c.source.CompactRevision:
		return rpctypes.ErrGRPCCompacted
	case ctx.Err() != nil:
		return ctx.Err()
	}
	select {
	case c.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	// An exchange finishes even if its caller gives up, so that the next one does not get its response.
	done := make(chan error, 1)
	go func() {
		done <- c.exchange(request, reply.(*pb.RangeResponse))
		<-c.turn
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *rangeConn) exchange(request *pb.RangeRequest, response *pb.RangeResponse) error {
	reader := c.source.reader
	if _, err := protodelim.MarshalTo(reader.in, request); err != nil {
		return reader.failed(err)
	}
	if err := (protodelim.UnmarshalOptions{MaxSize: -1}).UnmarshalFrom(reader.out, response); err != nil {
		return reader.failed(err)
	}
	if response.Header != nil {
		response.Header.ClusterId = c.source.ClusterID
	}
	return nil
}
