package rpc

import (
	"cmp"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"quoin.dev/pkg/sleep"
	"quoin.dev/server/internal/request/redirect"
)

// Limits of a repairing server, which has no memory budget. It reads only health checks.
const (
	repairingStreams      = 64
	repairingMessageBytes = 1 << 10
)

// NewRepairingServer returns a gRPC server that stands in for a member while it repairs its files. It reports NOT_SERVING to health
// checks. It redirects other calls, or rejects them with code Unavailable and the text of reason. Of o it uses only KeepAliveMinTime,
// Meter and NoRedirects.
func NewRepairingServer(reason func() error, o Options) *grpc.Server {
	meter := cmp.Or(o.Meter, new(Meter))
	s := grpc.NewServer(
		grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			method, _ := grpc.MethodFromServerStream(stream)
			call := classify(stream.Context(), method, nil)
			call.Stays = call.Client == redirect.EtcdClient // it is behind a proxy, and may have nowhere else to go
			d := redirect.Decide(call, redirect.State{Closed: true, NoRedirects: o.NoRedirects})
			if d.Backoff {
				_ = sleep.For(stream.Context(), stayBackoff)
			}
			if d.Action == redirect.Redirect {
				meter.CountRedirect()
				return errNotSent
			}
			return status.Error(codes.Unavailable, reason().Error())
		}),
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.MaxRecvMsgSize(repairingMessageBytes),
		grpc.MaxHeaderListSize(headerListBytes),
		grpc.MaxConcurrentStreams(repairingStreams),
		grpc.ReadBufferSize(readBufferBytes),
		limitPings(o.KeepAliveMinTime),
	)
	h := health.NewServer()
	h.SetServingStatus("", healthpb.HealthCheckResponse_NOT_SERVING)
	healthpb.RegisterHealthServer(s, h)
	return s
}
