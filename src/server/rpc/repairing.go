package rpc

import (
	"cmp"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/request/redirect"
)

// Limits of a repairing server, which has no memory budget. It reads no requests but those of health checks.
const (
	repairingStreams      = 64
	repairingMessageBytes = 1 << 10
)

var kvWrites = []string{pb.KV_Put_FullMethodName, pb.KV_DeleteRange_FullMethodName, pb.KV_Txn_FullMethodName, pb.KV_Compact_FullMethodName}

// NewRepairingServer returns a gRPC server that stands in for a member while it repairs its files. It reports NOT_SERVING to health
// checks. It redirects other calls, or rejects them with code Unavailable and the text of reason. Of o it uses only KeepAliveMinTime,
// Meter and NoRedirects.
func NewRepairingServer(reason func() error, o Options) *grpc.Server {
	redirects := &redirector{meter: cmp.Or(o.Meter, new(Meter))}
	s := grpc.NewServer(
		grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			method, _ := grpc.MethodFromServerStream(stream)
			switch c := classify(stream.Context(), method, nil); {
			case o.NoRedirects, c.need == redirect.Nothing:
			case slices.Contains(kvWrites, method): // a write cannot wait here, so only the client's retries outlast a short repair
				return redirects.count(redirect.NotServing)
			default:
				if _, err := redirects.send(stream.Context(), c, redirect.NotServing); err != nil {
					return err
				}
			}
			return status.Error(codes.Unavailable, reason().Error())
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
