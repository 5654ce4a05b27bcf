package grpcproxy

import (
	"context"

	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"quoin.dev/api/rpctypes"
	"quoin.dev/api/v3electionpb"
)

// drain ends long-lived streams when the proxy stops. It returns the error of a stopping member, so clients resume elsewhere. It
// does not affect unary calls or finite streams.
type drain struct{ stopping context.Context }

func longLived(info *grpc.StreamServerInfo) bool {
	switch info.FullMethod {
	case v3electionpb.Election_Observe_FullMethodName, healthpb.Health_Watch_FullMethodName:
		return true
	}
	return info.IsClientStream
}

// stream is a grpc.StreamServerInterceptor.
func (d drain) stream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if !longLived(info) {
		return handler(server, stream)
	}
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	defer context.AfterFunc(d.stopping, cancel)()
	err := handler(server, &drained{stream, ctx})
	if d.stopping.Err() != nil && stream.Context().Err() == nil {
		return rpctypes.ErrGRPCStopped
	}
	return err
}

type drained struct {
	grpc.ServerStream
	ctx context.Context
}

// Context implements grpc.ServerStream.
func (s *drained) Context() context.Context { return s.ctx }
