package client

import (
	"context"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client/internal/balance"
)

// errMoved ends a call whose member is paused or partitioned. It has the code of a broken connection, so reads are retried and streams
// resumed, here and by the clients of a proxy. A write never gets it: the member may still apply the write and respond.
var errMoved = status.Error(codes.Unavailable, "etcdclient: the member is not responding, or has no quorum")

// electionObserve is spelled out, so that programs do not link the election API because of it.
const electionObserve = "/v3electionpb.Election/Observe"

// noteUnresponsive logs that the balancer has abandoned a member, or uses it again.
func (c *Client) noteUnresponsive(e balance.Endpoint, began bool) {
	if began {
		c.lg.Warn("member is not responding or has no quorum; using the other members", zap.Stringer("endpoint", e))
	} else {
		c.lg.Info("member is responding again", zap.Stringer("endpoint", e))
	}
}

// invokeMovable makes one attempt of a read, which fails with errMoved if the balancer abandons its member.
func invokeMovable(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	call := balance.NewMovable(ctx, method)
	defer call.Close()
	return movedError(call, invoke(call, method, req, reply, cc, opts...))
}

func movedError(call *balance.Movable, err error) error {
	if err != nil && call.Moved() && status.Code(err) == codes.Canceled {
		return errMoved
	}
	return err
}

// moveStreams is a grpc.StreamClientInterceptor. It fails streams with errMoved if they lose nothing by starting again on another member.
func moveStreams(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	switch method {
	case pb.Watch_Watch_FullMethodName, pb.Lease_LeaseKeepAlive_FullMethodName, electionObserve, pb.KV_RangeStream_FullMethodName:
	default:
		return open(ctx, desc, cc, method, opts...)
	}
	call := balance.NewMovable(ctx, method)
	stream, err := open(call, desc, cc, method, append([]grpc.CallOption{grpc.OnFinish(func(error) { call.Close() })}, opts...)...)
	if err != nil {
		call.Close()
		return nil, movedError(call, err)
	}
	return &movableStream{stream, call, method == pb.KV_RangeStream_FullMethodName}, nil
}

// movableStream is a stream that the balancer may cancel.
type movableStream struct {
	grpc.ClientStream
	call      *balance.Movable
	untilData bool // it cannot be resumed after its first message
}

// SendMsg implements grpc.ClientStream.
func (s *movableStream) SendMsg(m any) error { return movedError(s.call, s.ClientStream.SendMsg(m)) }

// RecvMsg implements grpc.ClientStream.
func (s *movableStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if s.untilData {
		s.call.Pin()
	}
	return movedError(s.call, err)
}
