package rpc

import (
	"context"
	"slices"

	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"quoin.dev/api/rpctypes"

	"quoin.dev/server/errs"
	"quoin.dev/server/member"
)

// healthServer adds the service rpctypes.QuorumHealthService, which only Check supports.
type healthServer struct {
	*health.Server
	readIndex func(context.Context) error
}

// Check implements healthpb.HealthServer. Like /readyz, the quorum check needs no credentials.
func (h healthServer) Check(ctx context.Context, r *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	if r.Service != rpctypes.QuorumHealthService {
		return h.Server.Check(ctx, r)
	}
	if err := h.readIndex(ctx); err != nil {
		return nil, toWire(err)
	}
	return h.Server.Check(ctx, &healthpb.HealthCheckRequest{})
}

// newHealth serves grpc.health.v1, which tells clients whether to use this member. It tracks the member's health until it stops.
func newHealth(m *member.Member) healthServer {
	h := health.NewServer()
	reasons, changed := m.Health.Reasons()
	h.SetServingStatus("", servingStatus(reasons))
	go func() {
		for !slices.Contains(reasons, errs.ErrStopped) {
			<-changed
			reasons, changed = m.Health.Reasons()
			h.SetServingStatus("", servingStatus(reasons))
		}
	}()
	return healthServer{h, m.ReadIndex}
}

func servingStatus(reasons []error) healthpb.HealthCheckResponse_ServingStatus {
	if len(reasons) > 0 {
		return healthpb.HealthCheckResponse_NOT_SERVING
	}
	return healthpb.HealthCheckResponse_SERVING
}
