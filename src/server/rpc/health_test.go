package rpc

import (
	"context"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"quoin.dev/api/rpctypes"

	"quoin.dev/server/errs"
)

func TestOnlyTheQuorumCheckNeedsAQuorum(t *testing.T) {
	w := NewWithT(t)
	h := healthServer{health.NewServer(), func(context.Context) error { return errs.ErrTimeout }}
	quorum, serving := &healthpb.HealthCheckRequest{Service: rpctypes.QuorumHealthService}, HaveField("Status", healthpb.HealthCheckResponse_SERVING)
	w.Expect(h.Check(t.Context(), &healthpb.HealthCheckRequest{})).To(serving)
	w.Expect(h.Check(t.Context(), quorum)).Error().To(MatchError(rpctypes.ErrGRPCTimeout))
	h.readIndex = func(context.Context) error { return nil }
	w.Expect(h.Check(t.Context(), quorum)).To(serving)
	h.SetServingStatus("", healthpb.HealthCheckResponse_NOT_SERVING)
	w.Expect(h.Check(t.Context(), quorum)).NotTo(serving)
}

func TestHealthFollowsTheMemberUntilItStops(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		check := func() (*healthpb.HealthCheckResponse, error) {
			synctest.Wait()
			return healthpb.NewHealthClient(s.conn).Check(t.Context(), &healthpb.HealthCheckRequest{})
		}
		notServing := HaveField("Status", healthpb.HealthCheckResponse_NOT_SERVING)
		w.Expect(check()).To(HaveField("Status", healthpb.HealthCheckResponse_SERVING))
		s.m.Stop()
		w.Expect(check()).To(notServing)
		w.Expect(newHealth(s.m).Check(t.Context(), &healthpb.HealthCheckRequest{})).To(notServing)
	})
}
