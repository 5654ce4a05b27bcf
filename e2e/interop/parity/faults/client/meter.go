package main

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"

	"quoin.dev/quoin/e2e/interop/parity/faults/workload"
)

// meter counts the RPCs of a client. As a stats.Handler, it also sees gRPC's transparent retries, which an interceptor does not.
type meter struct {
	mu        sync.Mutex  // guards the rest
	perSecond map[int]int // streams; nil before the load
	start     time.Time
	reopened  int
}

type attemptsKey struct{}

// countAttempts returns a context whose RPCs are counted as attempts of one call, rather than as streams.
func countAttempts(ctx context.Context) (context.Context, *atomic.Int64) {
	attempts := new(atomic.Int64)
	return context.WithValue(ctx, attemptsKey{}, attempts), attempts
}

func (m *meter) begin() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.perSecond, m.start = map[int]int{}, time.Now()
}

func (m *meter) TagRPC(ctx context.Context, info *stats.RPCTagInfo) context.Context {
	if attempts, ok := ctx.Value(attemptsKey{}).(*atomic.Int64); ok {
		attempts.Add(1)
	} else if watch := strings.HasSuffix(info.FullMethodName, "/Watch"); watch || strings.HasSuffix(info.FullMethodName, "/LeaseKeepAlive") {
		md, _ := metadata.FromOutgoingContext(ctx)
		m.countStream(watch && len(md.Get(rpctypes.MetadataRequireLeaderKey)) == 0)
	}
	return ctx
}

func (m *meter) countStream(plainWatch bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.perSecond == nil {
		return
	}
	m.perSecond[int(time.Since(m.start).Seconds())]++
	if plainWatch {
		m.reopened++
	}
}

func (m *meter) addTo(report *workload.Report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	report.Reopened += m.reopened
	for _, streams := range m.perSecond {
		report.StreamsPerSecond = max(report.StreamsPerSecond, streams)
	}
}

func (*meter) HandleRPC(context.Context, stats.RPCStats)                         {}
func (*meter) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (*meter) HandleConn(context.Context, stats.ConnStats)                       {}
