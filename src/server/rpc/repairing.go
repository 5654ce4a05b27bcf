package rpc

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

// Limits of a repairing server, which has no memory budget. It reads no requests but those of health checks.
const (
	repairingStreams      = 64
	repairingMessageBytes = 1 << 10
)

// errNotSent is the only error after which etcd's Go client sends a write to another member. That client ignores health checks, so
// with any other error it would fail its share of all writes for as long as a repair takes.
var errNotSent = status.Error(codes.Unavailable, "there is no connection available")

var kvWrites = []string{pb.KV_Put_FullMethodName, pb.KV_DeleteRange_FullMethodName, pb.KV_Txn_FullMethodName, pb.KV_Compact_FullMethodName}

// NewRepairingServer returns a gRPC server that stands in for a member while it repairs its files. It reports NOT_SERVING to health
// checks, and rejects every other call with code Unavailable and the text of reason. Of o it uses only KeepAliveMinTime.
func NewRepairingServer(reason func() error, o Options) *grpc.Server {
	s := grpc.NewServer(
		grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			if method, _ := grpc.MethodFromServerStream(stream); slices.Contains(kvWrites, method) && fromEtcdClient(stream.Context()) {
				return errNotSent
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

// fromEtcdClient reports whether a call comes from etcd's Go client. Only it and quoin's send their API version.
func fromEtcdClient(ctx context.Context) bool {
	isQuoin := func(agent string) bool { return strings.HasPrefix(agent, rpctypes.UserAgent) }
	return len(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataClientAPIVersionKey)) > 0 &&
		!slices.ContainsFunc(metadata.ValueFromIncomingContext(ctx, "user-agent"), isQuoin)
}
