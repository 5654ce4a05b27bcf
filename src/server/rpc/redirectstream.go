package rpc

import (
	"cmp"
	"context"
	"errors"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/request/redirect"
)

// moves reports whether an open stream has to be ended to move. quoin's client moves its watches itself, and every client its renewals.
func (r *redirector) moves(ctx context.Context, method string) bool {
	return r.monitor != nil && method == pb.Watch_Watch_FullMethodName && clientOf(ctx) == redirect.EtcdClient
}

// stream admits a stream and runs its handler. It cancels a watch with errNotSent when the member tells its clients to leave. A watch with
// a token stays: its client would log in first, and close the watch if no member has a quorum.
func (r *redirector) stream(server any, stream grpc.ServerStream, method string, handler grpc.StreamHandler) error {
	if _, err := r.admit(stream.Context(), method, nil); err != nil {
		return err
	}
	if !r.moves(stream.Context(), method) {
		return handler(server, stream)
	}
	s := &guardedStream{ServerStream: stream}
	s.ctx, s.end = context.WithCancelCause(stream.Context())
	defer s.end(nil)
	if tokenOf(s.ctx) == "" {
		defer context.AfterFunc(r.monitor.Leave(), func() { s.end(errNotSent) })()
	}
	err := handler(server, s)
	if !errors.Is(err, errNotSent) {
		return err
	}
	connOf(s.ctx).goAway() // first, so that the client opens the next stream on a new connection
	return r.count(cmp.Or(r.monitor.Check(redirect.CurrentData), redirect.NoLeader))
}
