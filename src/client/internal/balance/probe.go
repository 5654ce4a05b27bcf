package balance

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/sleep"
	"quoin.dev/pkg/vtcodec"
)

const (
	// probeTimeout bounds one attempt. A member normally gives up first.
	probeTimeout = 10 * time.Second
	// minProbeBackoff is the delay after a first failure, which a leader change causes. It doubles up to probeInterval.
	minProbeBackoff = 20 * time.Millisecond
	// probeKey is the key that members read for their own /health endpoint. It need not exist.
	probeKey = "health"
)

// prober asks the member on one connection whether it has a quorum. It sends one probe at a time.
type prober struct {
	conn  grpc.ClientConnInterface
	reads bool // the member lacks rpctypes.QuorumHealthService
}

// newProber returns a prober whose calls bypass the picker and the interceptors.
func newProber(conn balancer.SubConn) *prober {
	direct, release := conn.GetOrBuildProducer(directConn{})
	defer release() // there is nothing to keep open
	return &prober{conn: direct.(grpc.ClientConnInterface)}
}

// directConn is a balancer.ProducerBuilder, which is gRPC's way to make calls on one SubConn.
type directConn struct{}

func (directConn) Build(conn any) (balancer.Producer, func()) { return conn, func() {} }

type probeContextKey struct{}

// IsProbe reports whether ctx belongs to a probe. A probe must carry no token: it would keep an unused token alive, and a member
// may reject an expired one without contacting a quorum.
func IsProbe(ctx context.Context) bool { return ctx.Value(probeContextKey{}) != nil }

// await probes the member until it answers. It returns false if ctx ends first.
func (p *prober) await(ctx context.Context) bool {
	ctx = context.WithValue(ctx, probeContextKey{}, true)
	for backoff := minProbeBackoff; !p.try(ctx); backoff = min(2*backoff, probeInterval) {
		if sleep.For(ctx, backoff) != nil {
			return false
		}
	}
	return true
}

// try sends one probe and reports whether the member answered it.
func (p *prober) try(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	codec := grpc.ForceCodecV2(vtcodec.Codec{})
	if !p.reads {
		r, err := healthpb.NewHealthClient(p.conn).Check(ctx, &healthpb.HealthCheckRequest{Service: rpctypes.QuorumHealthService}, codec)
		if code := status.Code(err); code != codes.NotFound && code != codes.Unimplemented {
			return isAnswer(err) && r.GetStatus() != healthpb.HealthCheckResponse_NOT_SERVING
		}
		p.reads = true
	}
	_, err := pb.NewKVClient(p.conn).Range(ctx, &pb.RangeRequest{Key: []byte(probeKey), CountOnly: true}, codec)
	return isAnswer(err)
}

// isAnswer reports whether the result of a probe speaks for the member. Members check permissions for a linearizable read only after
// they have reached a quorum, so a denial is as good as a result. A server that lacks the probe does at least respond.
// ResourceExhausted is no answer: the requests that hang on a partitioned member can cause it.
func isAnswer(err error) bool {
	switch status.Code(err) {
	case codes.OK, codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated, codes.Unimplemented:
		return true
	}
	return false
}
