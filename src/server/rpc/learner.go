package rpc

import (
	"context"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

// learnerServes reports whether a learner serves a request. It serves only Status and serializable ranges. Clients must use
// another member for everything else.
func learnerServes(request any) bool {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return r.Serializable
	case *pb.StatusRequest:
		return true
	}
	return false
}

// learnerGuard rejects requests that a learner does not serve. It runs before any other check.
type learnerGuard struct{ IsLearner func() bool }

// unary is a grpc.UnaryServerInterceptor.
func (g learnerGuard) unary(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if g.IsLearner() && !learnerServes(request) {
		return nil, rpctypes.ErrGRPCNotSupportedForLearner
	}
	return handler(ctx, request)
}

// stream is a grpc.StreamServerInterceptor. Snapshot is the only stream that a learner serves.
func (g learnerGuard) stream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if g.IsLearner() && info.FullMethod != pb.Maintenance_Snapshot_FullMethodName {
		return rpctypes.ErrGRPCNotSupportedForLearner
	}
	return handler(server, stream)
}
