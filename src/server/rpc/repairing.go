package rpc

import (
	"cmp"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"quoin.dev/server/internal/request/redirect"
)

// Limits of a repairing server, which has no memory budget. It reads no requests but those of health checks.
const (
	repairingStreams      = 64
	repairingMessageBytes = 1 << 10
)

// NewRepairingServer returns a gRPC server that stands in for a member while it repairs its files. It reports NOT_SERVING to health
// checks. It redirects other calls, or rejects them with code Unavailable and the text of reason. Of o it uses only KeepAliveMinTime,
// Meter and NoRedirects.
func NewRepairingServer(reason func() error, o Options) *grpc.Server {
	redirects := &redirector{meter: cmp.Or(o.Meter, new(Meter))}
	s := grpc.NewServer(
		grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			method, _ := grpc.MethodFromServerStream(stream)
			refusal := status.Error(codes.Unavailable, reason().Error())
			if c := classify(stream.Context(), method, nil); !o.NoRedirects && c.need != redirect.Nothing {
				return redirects.turnAway(stream.Context(), c, refusal)
			}
			return refusal
		}),
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.MaxRecvMsgSize(repairingMessageBytes),
		grpc.MaxHeaderListSize(headerListBytes),
		grpc.MaxConcurrentStreams(repairingStreams),
		grpc.ReadBufferSize(readBufferBytes),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: o.KeepAliveMinTime}),
	)
	h := health.NewServer()
	h.SetServingStatus("", healthpb.HealthCheckResponse_NOT_SERVING)
	healthpb.RegisterHealthServer(s, h)
	return s
}
