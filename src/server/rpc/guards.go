package rpc

import (
	"context"

	"google.golang.org/grpc"

	"quoin.dev/api/rpctypes"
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
	learner   learnerGuard
	founder   founderGuard
	leader    *leaderGuard
	redirects *redirectGuard
	hold      *holdGuard
	access    access
}

// refusal returns why this member rejects a call, or nil.
func (g *guards) refusal(ctx context.Context, method string, asLearner error) error {
	if asLearner != nil {
		return asLearner
	}
	if err := g.founder.check(method); err != nil {
		return err
	}
	err := g.leader.check(ctx)
	if err == rpctypes.ErrGRPCNoLeader && g.hold.starting() && clientOf(ctx) == etcdClient {
		return errStarting // the client would close its require-leader watches
	}
	return err
}

// unary is a grpc.UnaryServerInterceptor.
func (g *guards) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	starting := g.hold.starting()
	refusal := g.refusal(ctx, info.FullMethod, g.learner.check(request))
	if refusal == errStarting && awaitsStart(info.FullMethod, request) {
		refusal = nil // rejections would use up the client's attempts within half a minute
	}
	ended, err := g.redirects.admit(ctx, info.FullMethod, request, refusal)
	if ended != nil {
		defer ended()
	}
	if err == nil {
		err = g.hold.wait(ctx, info.FullMethod, request)
	}
	if err == nil && starting { // meanwhile, the member may have lost its leader or found that it is a learner
		err = g.refusal(ctx, info.FullMethod, g.learner.check(request))
	}
	if err != nil {
		g.access.reportStatusDetails(ctx, request, false)
		return nil, err
	}
	if err := g.access.check(ctx, info.FullMethod, request); err != nil {
		return nil, toWire(err)
	}
	g.access.reportStatusDetails(ctx, request, true)
	return handler(ctx, request)
}

// stream is a grpc.StreamServerInterceptor.
func (g *guards) stream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	refusal := g.refusal(stream.Context(), info.FullMethod, g.learner.checkStream(info.FullMethod))
	stream, err := g.redirects.admitStream(stream, info.FullMethod, refusal, g.hold)
	if err != nil {
		return err
	}
	return g.redirects.stream(server, stream, info.FullMethod, func(server any, stream grpc.ServerStream) error {
		return g.leader.stream(server, stream, info, func(server any, stream grpc.ServerStream) error {
			if err := g.access.check(stream.Context(), info.FullMethod, nil); err != nil {
				return toWire(err)
			}
			return handler(server, stream)
		})
	})
}
