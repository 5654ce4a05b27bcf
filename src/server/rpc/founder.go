package rpc

import (
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
)

// founderGuard rejects requests while this member bootstraps a new cluster but its peers already run as another one. Clients
// of that cluster would otherwise read an empty store. Code Unavailable makes them retry on another member and does not cancel
// their watches.
type founderGuard struct {
	// notFounded returns why this member does not serve clients yet, nil if it does.
	notFounded func() error
}

// memberServices are the services that describe this member itself.
var memberServices = []string{
	pb.Maintenance_ServiceDesc.ServiceName, pb.Cluster_ServiceDesc.ServiceName, healthpb.Health_ServiceDesc.ServiceName,
}

// check rejects every method outside memberServices while notFounded returns an error.
func (g founderGuard) check(method string) error {
	reason := g.notFounded()
	if reason == nil {
		return nil
	}
	service, _, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/")
	if slices.Contains(memberServices, service) {
		return nil
	}
	return status.Error(codes.Unavailable, reason.Error())
}

// stream is a grpc.StreamServerInterceptor.
func (g founderGuard) stream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if err := g.check(info.FullMethod); err != nil {
		return err
	}
	return handler(server, stream)
}
