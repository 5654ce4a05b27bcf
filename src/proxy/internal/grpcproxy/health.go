package grpcproxy

import (
	"context"

	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"quoin.dev/api/rpctypes"
)

// healthServer reports the proxy's own health, and forwards the quorum check. So a client of several proxies avoids one that is cut
// off from the cluster.
type healthServer struct {
	*health.Server
	cluster healthpb.HealthClient
}

// Check implements healthpb.HealthServer.
func (h healthServer) Check(ctx context.Context, r *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	if r.Service == rpctypes.QuorumHealthService {
		return h.cluster.Check(ctx, r)
	}
	return h.Server.Check(ctx, r)
}
