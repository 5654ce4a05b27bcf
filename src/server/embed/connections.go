package embed

import (
	"math"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/internal/limits/connlimit"
	"quoin.dev/server/internal/limits/memlimit"
	"quoin.dev/server/rpc/overload"
)

// A member whose memory is full still accepts one client and one peer connection for each bytesPerAssured of its budget.
// Closing some of so few would free nothing.
const (
	bytesPerAssured = 1 << 20
	minPeers        = 32
)

// maxSpare is how many clients may be connected beyond the limit, so that health checks get through.
const maxSpare = 32

// connectionLimits are the most connections of each kind.
type connectionLimits struct {
	clients, metrics, peers int
	spare                   int
	// assuredPeers are accepted even if the memory is full.
	assuredPeers int
	// forwards are those to the leader for lease requests. Those of four followers take at most half of its peer connections,
	// and a quarter of its memory.
	forwards int
}

// planConnections divides the limit of open files, so that each kind of port has its own part and some are left for storage and
// for outgoing connections.
func planConnections(files uint64, memoryBytes int64) connectionLimits {
	all := int(min(files, math.MaxInt32))
	l := connectionLimits{peers: min(max(all/8, minPeers), 4096), metrics: min(max(all/32, 8), 128)}
	l.assuredPeers = int(min(max(memoryBytes/bytesPerAssured, minPeers), int64(l.peers)))
	l.forwards, l.spare = min(l.assuredPeers, l.peers/8), min(max(all/64, 8), maxSpare)
	reserved := min(max(all/8, 64), 2048) // includes the spare places
	l.clients = max(all-reserved-l.peers-l.metrics, 8)
	return l
}

// limiters bound the connections of a server.
type limiters struct {
	connectionLimits
	memory               *memlimit.Gauge
	client, metric, peer *connlimit.Limiter
	budget               atomic.Pointer[budget.Budget] // nil until the member runs
	busyPeers            sync.Map                      // the RemoteAddr of each peer connection with a request in progress
}

func newLimiters(memory memlimit.Limit, logger *zap.Logger) *limiters {
	files, ok := overload.OpenFilesLimit()
	if !ok {
		files = math.MaxUint64
	}
	l := &limiters{connectionLimits: planConnections(files, memory.Bytes), memory: memlimit.NewGauge(memory)}
	logger.Info("set the connection limits", zap.Int("client", l.clients), zap.Int("metrics", l.metrics), zap.Int("peer", l.peers))
	limiter := func(o connlimit.Options) *connlimit.Limiter {
		o.Memory, o.Logger = l.memory, logger
		return connlimit.New(o)
	}
	assuredClients := int(memory.Bytes / bytesPerAssured)
	l.client = limiter(connlimit.Options{
		Endpoint: "client", Max: l.clients, Min: assuredClients, Spare: l.spare, Busy: l.listBusyClients,
		HeaderBytes: 2 * int64(budget.WindowBytes(memory.Bytes)), // see overload.Account; a growing buffer is copied
	})
	l.metric = limiter(connlimit.Options{Endpoint: "metrics", Max: l.metrics, Min: l.metrics})
	l.peer = limiter(connlimit.Options{Endpoint: "peer", Max: l.peers, Min: l.assuredPeers, Busy: l.listBusyPeers})
	return l
}

func (l *limiters) listBusyClients() []net.Addr {
	if b := l.budget.Load(); b != nil {
		return overload.BusyClients(b)
	}
	return nil
}

// trackPeer is the ConnState hook of the peer server.
func (l *limiters) trackPeer(conn net.Conn, state http.ConnState) {
	if state == http.StateActive {
		l.busyPeers.Store(conn.RemoteAddr(), nil)
	} else {
		l.busyPeers.Delete(conn.RemoteAddr())
	}
}

func (l *limiters) listBusyPeers() (addrs []net.Addr) {
	for addr := range l.busyPeers.Range {
		addrs = append(addrs, addr.(net.Addr))
	}
	return addrs
}

// stats returns the state of all limits, for the metrics.
func (l *limiters) stats() []connlimit.Stats {
	return []connlimit.Stats{l.client.Stats(), l.metric.Stats(), l.peer.Stats()}
}
