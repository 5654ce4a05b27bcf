package rpc

import (
	"context"

	"google.golang.org/grpc"
)

// chain is what a request passes before its handler runs. gRPC's own chain would cost an allocation per link.
type chain struct {
	admit  *admission // of streams; unary requests are admitted before they are read
	meter  *Meter
	audits *auditor
	slow   slowLog // unused if its limit is 0
	guards guards
}

// intercept is a grpc.UnaryServerInterceptor.
func (c *chain) intercept(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if holdOf(ctx) == nil { // a service of the embedding program
		c.admit.b.AddUncharged(1)
		defer c.admit.b.AddUncharged(-1)
	}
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

// interceptStream is a grpc.StreamServerInterceptor.
func (c *chain) interceptStream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	guarded := func(server any, stream grpc.ServerStream) error {
		return c.guards.stream(server, stream, info, handler)
	}
	return c.admit.stream(server, stream, info, func(server any, stream grpc.ServerStream) error {
		return c.meter.stream(server, stream, info, func(server any, stream grpc.ServerStream) error {
			if c.audits.log == nil {
				return guarded(server, stream)
			}
			return c.audits.stream(server, stream, info, guarded)
		})
	})
}

// guards are the checks of a request.
type guards struct {
	redirects *redirector
	leader    *leaderGuard
	access    access
}

// unary is a grpc.UnaryServerInterceptor.
func (g *guards) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	stayed, err := g.redirects.admit(ctx, info.FullMethod, request)
	defer g.redirects.ended(stayed)
	if err != nil {
		g.access.reportStatusDetails(ctx, request, false)
		return nil, err
	}
	if _, err := g.access.check(ctx, info.FullMethod, request); err != nil {
		return nil, toWire(err)
	}
	g.access.reportStatusDetails(ctx, request, true)
	return handler(ctx, request)
}

// stream is a grpc.StreamServerInterceptor.
func (g *guards) stream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	return g.redirects.stream(server, stream, info.FullMethod, func(server any, stream grpc.ServerStream) error {
		return g.leader.stream(server, stream, info, func(server any, stream grpc.ServerStream) error {
			who, err := g.access.check(stream.Context(), info.FullMethod, nil)
			if err != nil {
				return toWire(err)
			}
			if ruleOf(info.FullMethod, nil) == onlyRoot {
				stream = rootStream{stream, g.access.identity, who}
			}
			return handler(server, stream)
		})
	})
}
