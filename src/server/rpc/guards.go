package rpc

import (
	"context"

	"google.golang.org/grpc"
)

// guards are the checks that a unary request passes before its handler runs. They share one interceptor, because each link of a chain
// costs an allocation and two stack frames per request.
type guards struct {
	learner learnerGuard
	founder founderGuard
	leader  *leaderGuard
	access  access
}

// unary is a grpc.UnaryServerInterceptor.
func (g *guards) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if err := g.learner.check(request); err != nil {
		return nil, err
	}
	if err := g.founder.check(info.FullMethod); err != nil {
		return nil, err
	}
	if err := g.leader.check(ctx); err != nil {
		return nil, err
	}
	if err := g.access.check(ctx, info.FullMethod, request); err != nil {
		return nil, toWire(err)
	}
	return handler(ctx, request)
}
