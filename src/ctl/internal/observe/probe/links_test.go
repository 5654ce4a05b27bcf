package probe

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

func TestLinkAfterARestart(t *testing.T) {
	for name, c := range map[string]struct {
		downSeconds, downResponses int32
		want                       diagnosis.Verdict
	}{
		"reconnects after a long stop":  {60, 1, diagnosis.Healthy},
		"stays down after a short stop": {0, math.MaxInt32, diagnosis.Degraded},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var responses atomic.Int32
			addLink := func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
				response, err := next(ctx, request)
				if s, ok := response.(*pb.StatusResponse); ok && s.GetHeader().GetMemberId() == 1 {
					link := `"connected":true`
					if responses.Add(1) <= c.downResponses {
						link = fmt.Sprintf(`"cause":"refused","down_seconds":%d`, c.downSeconds)
					}
					_ = grpc.SetTrailer(ctx, metadata.Pairs(statusDetailsKey, `{"member":1,"links":[{"peer":2,`+link+`}]}`))
				}
				return response, err
			}
			_, cfg := startCluster(t, grpc.UnaryInterceptor(addLink))
			p := New(cfg, time.Minute)
			defer p.Close()
			expect(t, p, c.want)
		})
	}
}
