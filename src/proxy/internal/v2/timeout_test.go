package v2_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	v2 "quoin.dev/proxy/internal/v2"
)

func TestOnlyRecursiveReadsMayOutlastTheTimeout(t *testing.T) {
	var bounded atomic.Bool
	cluster := startCluster(t)
	cluster.DialOptions = append(cluster.DialOptions, grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if _, ok := ctx.Deadline(); strings.Contains(fmt.Sprint(req), "wanted") {
				bounded.Store(ok)
			}
			return call(ctx, method, req, reply, cc, opts...)
		}))
	address := serve(t, v2.Config{Cluster: cluster})
	for _, recursive := range []bool{false, true} {
		if send(t, "GET", fmt.Sprint(address, "/v2/keys/wanted?recursive=", recursive), nil, nil); bounded.Load() == recursive {
			t.Errorf("recursive: %v, has a deadline: %v", recursive, bounded.Load())
		}
	}
}
