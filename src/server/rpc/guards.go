package rpc

import (
	"context"

	"google.golang.org/grpc"
)

// unaryChain is what a unary request passes before its handler runs. gRPC's own chain would cost an allocation per link.
type unaryChain struct {
	meter  *Meter
	audits *auditor
	slow   slowLog // unused if its limit is 0
	guards guards
}

// intercept is a grpc.UnaryServerInterceptor.
func (c *unaryChain) intercept(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	guarded := func(ctx context.Context, request any) (any, error) {
		return c.guards.unary(ctx, request, info, handler)
	}
	timed := func(ctx context.Context, request any) (any, error) {
		if c.slow.limit <= 0 {
			return guarded(ctx, request)
		}
		return c.slow.unary(ctx, request, info, guarded)
	}
	return c.meter.unary(ctx, request, info, func(ctx context.Context, request any) (any, error) {
		if c.audits.log == nil {
			return timed(ctx, request)
		}
		return c.audits.unary(ctx, request, info, timed)
	})
}

// guards are the checks of a unary request.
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
		g.access.reportStatusDetails(ctx, request, false)
		return nil, err
	}
	if err := g.access.check(ctx, info.FullMethod, request); err != nil {
		return nil, toWire(err)
	}
	g.access.reportStatusDetails(ctx, request, true)
	return handler(ctx, request)
}
