package scratch

import (
	"context"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
)

// The letters that precede a request to `quoinutl ranges`.
const (
	askRange     = "R"
	askDeletions = "D"
)

var errOnlyGet = status.Error(codes.Unimplemented, "a snapshot or a backup supports only Get")

// rangeConn is a gRPC connection that sends range requests through the pipes of `quoinutl ranges`.
type rangeConn struct{ source *Source }

func newKV(s *Source) client.KV {
	return client.NewKVFromKVClient(pb.NewKVClient(&rangeConn{s}), nil)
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
	}
	response := reply.(*pb.RangeResponse)
	if err := c.source.ask(ctx, askRange, request, response); err != nil {
		return err
	}
	if response.Header != nil {
		response.Header.ClusterId = c.source.ClusterID
	}
	return nil
}

// EachDeletion calls visit for each deletion in a range, in the revisions from first to last. The source must have those.
func (s *Source) EachDeletion(ctx context.Context, key, end string, first, last int64, visit func(key []byte) error) error {
	switch {
	case last > s.Revision:
		return rpctypes.ErrFutureRev
	case first < s.CompactRevision:
		return rpctypes.ErrCompacted
	}
	for next := first; next <= last; {
		request := &pb.WatchCreateRequest{Key: []byte(key), RangeEnd: []byte(end), StartRevision: next}
		response := new(pb.WatchResponse)
		if err := s.ask(ctx, askDeletions, request, response); err != nil {
			return err
		}
		for _, e := range response.Events {
			if e.Kv.ModRevision > last {
				return nil
			}
			if err := visit(e.Kv.Key); err != nil {
				return err
			}
		}
		next = response.Header.GetRevision() + 1
	}
	return nil
}

// ask sends one request to quoinutl, after those of other callers.
func (s *Source) ask(ctx context.Context, kind string, request, response proto.Message) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case s.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	// An exchange finishes even if its caller gives up, so that the next one does not get its response.
	done := make(chan error, 1)
	go func() {
		done <- s.exchange(kind, request, response)
		<-s.turn
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Source) exchange(kind string, request, response proto.Message) error {
	if _, err := io.WriteString(s.reader.in, kind); err != nil {
		return s.reader.failed(err)
	}
	if _, err := protodelim.MarshalTo(s.reader.in, request); err != nil {
		return s.reader.failed(err)
	}
	if err := (protodelim.UnmarshalOptions{MaxSize: -1}).UnmarshalFrom(s.reader.out, response); err != nil {
		return s.reader.failed(err)
	}
	return nil
}
