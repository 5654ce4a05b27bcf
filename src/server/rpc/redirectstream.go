package rpc

import (
	"cmp"
	"context"
	"errors"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/server/internal/request/redirect"
)

// admitStream is admit for a stream. It returns the stream for the handler.
func (g *redirectGuard) admitStream(stream grpc.ServerStream, method string, refusal error, hold *holdGuard) (grpc.ServerStream, error) {
	if method == pb.KV_RangeStream_FullMethodName && refusal == nil {
		return listStream{stream, g, hold}, nil
	}
	if method == pb.Lease_LeaseKeepAlive_FullMethodName && refusal == nil && hold.starting() && clientOf(stream.Context()) == etcdClient {
		refusal = errStarting // the renewal might time out, after which KeepAliveOnce gives up
	}
	reopened := isResumable(method) && status.Code(refusal) == codes.Unavailable && refusal != rpctypes.ErrGRPCNoLeader
	if reopened && g.monitor == nil && clientOf(stream.Context()) == etcdClient {
		sleep(stream.Context(), stayBackoff) // as in turnAway, since KeepAliveOnce has no backoff
	}
	_, err := g.admit(stream.Context(), method, nil, refusal)
	return stream, err
}

// listStream admits a RangeStream once its request is read, which may be serializable.
type listStream struct {
	grpc.ServerStream
	g    *redirectGuard
	hold *holdGuard
}

// RecvMsg implements grpc.ServerStream.
func (s listStream) RecvMsg(request any) error {
	if err := s.ServerStream.RecvMsg(request); err != nil {
		return err
	}
	ctx := s.Context()
	if _, err := s.g.admit(ctx, pb.KV_RangeStream_FullMethodName, request, nil); err != nil { // it never stays
		return err
	}
	err := s.hold.wait(ctx, pb.KV_RangeStream_FullMethodName, request)
	if err != nil && ctx.Err() == nil {
		return errUseRange
	}
	return err
}

// moves reports whether an open stream has to be ended to move. quoin's client moves its watches itself, and every client its renewals.
func (g *redirectGuard) moves(ctx context.Context, method string) bool {
	return g.monitor != nil && method == pb.Watch_Watch_FullMethodName && clientOf(ctx) == etcdClient
}

// stream runs a handler, and cancels a watch with errNotSent when the member tells its clients to leave. A watch with a token stays:
// its client would log in first, and close the watch if no member has a quorum.
func (g *redirectGuard) stream(server any, stream grpc.ServerStream, method string, handler grpc.StreamHandler) error {
	if !g.moves(stream.Context(), method) {
		return handler(server, stream)
	}
	s := &guardedStream{ServerStream: stream}
	s.ctx, s.end = context.WithCancelCause(stream.Context())
	defer s.end(nil)
	if tokenOf(s.ctx) == "" {
		defer context.AfterFunc(g.monitor.Leave(), func() { s.end(errNotSent) })()
	}
	err := handler(server, s)
	if !errors.Is(err, errNotSent) {
		return err
	}
	connOf(s.ctx).goAway() // first, so that the client opens the next stream on a new connection
	return g.count(cmp.Or(g.monitor.Check(redirect.CurrentData), redirect.NoLeader))
}
