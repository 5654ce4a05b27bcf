// Package overload puts the client port of a proxy under the memory budget and the connection limits of a member.
//
// It connects the packages in internal/limits, which the proxies cannot import, to listeners, HTTP servers and gRPC servers. A member
// uses its HTTP parts too.
package overload

import (
	"context"
	"math"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/internal/limits/connlimit"
	"quoin.dev/server/internal/limits/memlimit"
	"quoin.dev/server/rpc"
)

const (
	// bytesPerAssured sets how many connections are accepted although the memory is full: one for each of these in the limit.
	bytesPerAssured = 1 << 20
	// spareConnections may be open beyond the limit, so that health checks get through.
	spareConnections = 8
	// metricsConnections is the limit of a metrics port.
	metricsConnections = 32
	// reservedFilesDivisor sets the part of the open files that is left for those, and for the connections to the members.
	reservedFilesDivisor = 8
	// What is charged outside of the budget may grow until it reaches heldPercent of the limit together with the budget, and in any
	// case to minOutsidePercent.
	heldPercent, minOutsidePercent = 60, 15
)

// OwnProcess keeps the garbage collector within the memory limit of the process, and lets guards measure its heap. Only programs
// call it, before New.
func OwnProcess() {
	limit := memlimit.Detect(0)
	limit.SetSoftLimit()
	go limit.Follow(nil, memlimit.Limit.SetSoftLimit)
}

// LimitBytes returns the memory that the process may use: the smaller of its cgroup's limit and the machine's memory.
func LimitBytes() int64 { return memlimit.Detect(0).Bytes }

// Guard is the memory budget of one process.
type Guard struct {
	limit  memlimit.Limit
	gauge  *memlimit.Gauge
	budget *budget.Budget
	log    *zap.Logger

	outside, reserved atomic.Int64 // see Balance
}

// New returns a guard for limitBytes, or for the detected limit if that is 0. The caller must call Run.
func New(limitBytes int64, log *zap.Logger) *Guard {
	g := &Guard{limit: memlimit.Detect(limitBytes), log: log}
	g.limit.Log(log)
	g.gauge = memlimit.NewGauge(g.limit)
	g.budget = budget.New(budget.Options{LimitBytes: g.limit.Bytes, Gauge: g.gauge, Resident: g.outside.Load, Logger: log})
	return g
}

// Run resets stalled calls and follows changes of the limit, until ctx ends.
func (g *Guard) Run(ctx context.Context) {
	go g.limit.Follow(ctx.Done(), func(now memlimit.Limit) {
		now.Log(g.log)
		g.gauge.SetLimit(now)
		g.budget.SetLimit(now.Bytes)
	})
	g.budget.Run(ctx)
}

// LimitBytes returns the limit at the start, for sizing buffers.
func (g *Guard) LimitBytes() int64 { return g.limit.TargetBytes() }

// WindowBytes returns the flow-control window for a stream. That much can arrive before it is admitted.
func (g *Guard) WindowBytes() int32 { return g.budget.WindowBytes() }

// Balance records what the process holds outside of the budget, and returns the most that heldBytes may be now. heldBytes can be
// freed, like watch events. lastingBytes cannot.
func (g *Guard) Balance(heldBytes, lastingBytes int64) (maxBytes int64) {
	g.outside.Store(heldBytes + lastingBytes)
	s := g.budget.Stats()
	assured := s.LimitBytes / 100 * minOutsidePercent
	reserved := max(assured-heldBytes, 0) // connections and streams would take all the rest
	g.gauge.AddReserved(reserved - g.reserved.Swap(reserved))
	maxBytes = s.LimitBytes/100*heldPercent - lastingBytes
	for _, used := range s.UsedBytes {
		maxBytes -= used
	}
	return max(maxBytes, assured)
}

// LimitClients bounds the connections of the client port by the memory and the open files.
func (g *Guard) LimitClients(l net.Listener) net.Listener {
	most := math.MaxInt32
	if files, ok := OpenFilesLimit(); ok {
		most = int(min(files-files/reservedFilesDivisor, math.MaxInt32))
	}
	return connlimit.New(connlimit.Options{
		Endpoint: "client", Max: most, Min: int(g.limit.Bytes / bytesPerAssured), Spare: spareConnections,
		Busy: func() []net.Addr { return BusyClients(g.budget) }, HeaderBytes: 2 * int64(g.WindowBytes()), Memory: g.gauge, Logger: g.log,
	}).Wrap(l)
}

// LimitMetrics bounds the connections of a metrics port, regardless of the memory.
func (g *Guard) LimitMetrics(l net.Listener) net.Listener {
	return connlimit.New(connlimit.Options{
		Endpoint: "metrics", Max: metricsConnections, Min: metricsConnections, Memory: g.gauge, Logger: g.log,
	}).Wrap(l)
}

// BusyClients returns the addresses of the connections that have open calls or streams.
func BusyClients(b *budget.Budget) (addrs []net.Addr) {
	for _, c := range b.Clients() {
		addrs = append(addrs, c.Addr)
	}
	return addrs
}

// Account charges the connections of an HTTP server to the guard.
func (g *Guard) Account(server *http.Server) { Account(server, g.budget) }

// GRPCOptions are the options of NewGRPCServer.
type GRPCOptions struct {
	Credentials      credentials.TransportCredentials
	MaxMessageBytes  int
	KeepAliveMinTime time.Duration
	Logger           *zap.Logger
	// Additional options must not change how messages are read or encoded. Their interceptors run once a call is admitted.
	Additional []grpc.ServerOption
}

// NewGRPCServer returns a server that charges the calls of the services that are added with the registrar.
func (g *Guard) NewGRPCServer(o GRPCOptions) (*grpc.Server, grpc.ServiceRegistrar) {
	return rpc.NewProxyServer(g.budget, o.Logger, o.Credentials, o.MaxMessageBytes, o.KeepAliveMinTime, o.Additional...)
}
