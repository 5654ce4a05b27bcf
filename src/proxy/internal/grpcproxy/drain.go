package grpcproxy

import (
	"context"
	"net/http"
	"strings"
	"time"

	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"quoin.dev/api/rpctypes"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"
)

const (
	// waiterTimeout is how long a stopping proxy lets a call wait for a lock or an election.
	waiterTimeout = 500 * time.Millisecond
	// drainPoll is how often a stopping proxy looks for HTTP requests in progress.
	drainPoll = 5 * time.Millisecond
)

// drain ends long-lived calls when the proxy stops. It returns the error of a stopping member, so clients resume elsewhere. It
// does not affect finite calls.
type drain struct{ stopping context.Context }

func longLived(info *grpc.StreamServerInfo) bool {
	switch info.FullMethod {
	case v3electionpb.Election_Observe_FullMethodName, healthpb.Health_Watch_FullMethodName:
		return true
	}
	return info.IsClientStream
}

// waitsForOthers reports whether a unary method may wait for other clients, without a bound.
func waitsForOthers(method string) bool {
	return method == v3lockpb.Lock_Lock_FullMethodName || method == v3electionpb.Election_Campaign_FullMethodName
}

// unary is a grpc.UnaryServerInterceptor.
func (d drain) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if !waitsForOthers(info.FullMethod) {
		return handler(ctx, request)
	}
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.stopping, func() { time.AfterFunc(waiterTimeout, cancel) })()
	response, err := handler(waiting, request)
	if err != nil && waiting.Err() != nil && ctx.Err() == nil {
		return nil, rpctypes.ErrGRPCStopped
	}
	return response, err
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

// counted maintains httpRequests.
func (p *Proxy) counted(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/debug/") { // profiles take long, and do not need the gRPC server
			p.httpRequests.Add(1)
			defer p.httpRequests.Add(-1)
		}
		next.ServeHTTP(w, r)
	})
}

// drainGRPC is GracefulStop. That aborts the calls of OrGRPC and disconnects the JSON gateway, so it first waits for HTTP requests,
// until ctx ends.
func (p *Proxy) drainGRPC(ctx context.Context) {
	for p.httpRequests.Load() > 0 && ctx.Err() == nil {
		time.Sleep(drainPoll)
	}
	p.grpc.GracefulStop()
}
