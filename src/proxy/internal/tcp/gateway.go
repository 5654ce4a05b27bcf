// Package tcp forwards TCP connections to the members of a cluster. It inspects only their first message (greeting.go): TLS
// runs end to end between clients and members.
//
// It has three concurrent parts. The accept loop in Run starts a goroutine per client, which picks a member, connects to it and
// copies until both sides have closed. The refresh loop periodically resolves the endpoints and checks whether failed members
// have recovered. Both report member health to the pool, which picks the member for each connection.
package tcp

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net"
	"net/netip"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quoin.dev/pkg/tlsfiles"
)

const (
	// defaultRetryDelay matches etcd's gateway.
	defaultRetryDelay = time.Minute
	// defaultDrainTimeout lets requests finish, and is well below a service manager's stop timeout.
	defaultDrainTimeout = 5 * time.Second
	// dialTimeout is how long one member may take to accept a connection. The kernel retransmits a lost SYN after one second.
	dialTimeout = 3 * time.Second
	// acceptRetryMin and acceptRetryMax bound the backoff after a failed accept, such as when file descriptors run out.
	acceptRetryMin = 5 * time.Millisecond
	acceptRetryMax = time.Second
	// Log sampling: each second, the first logFirst entries of a kind are written, then one in every logThereafter.
	logFirst, logThereafter = 10, 1000
)

// ConnectionBytes is the memory to plan for a client: its goroutines, two sockets and two pipes, and room for garbage. The kernel holds
// the data in transit.
const ConnectionBytes = 48 << 10

// Resolver performs DNS lookups, like net.Resolver.
type Resolver interface {
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Options of a Gateway.
type Options struct {
	// Endpoints are the members as host:port. A scheme and a path are ignored.
	Endpoints []string
	// Discovery, if set, finds the members in DNS. Endpoints is then the fallback while DNS lists none.
	Discovery *Discovery
	// TLS, if set, holds the CAs against which each member is verified before use. Client connections do not use it.
	TLS *tlsfiles.Store
	// RetryDelay is how long a failed member is skipped, and how long a certificate counts as verified; 0 = 1 minute.
	RetryDelay time.Duration
	// MaxConnections is how many clients may be connected; 0 = as many as there are file descriptors for. More are refused.
	MaxConnections int
	// DrainTimeout is how long shutdown waits before it closes busy connections; 0 = 5 s.
	DrainTimeout time.Duration
	// Resolver defaults to the system resolver.
	Resolver Resolver
	// Logger may be nil.
	Logger *zap.Logger
}

// Gateway is a listener and the members behind it.
type Gateway struct {
	o          Options
	listener   *net.TCPListener
	self       self
	pool       pool
	log        *zap.Logger
	sampledLog *zap.Logger // rate-limited, for entries that clients can trigger
	connSlots  chan struct{}
	lookups    chan chan struct{}
	skipped    map[netip.AddrPort]bool // endpoints that now resolve to the gateway itself; owned by refreshLoop
}

// New resolves the endpoints. It fails if there are none or if one is the gateway itself. On error, the caller must close l.
func New(ctx context.Context, l *net.TCPListener, o Options) (*Gateway, error) {
	o.RetryDelay = cmp.Or(o.RetryDelay, defaultRetryDelay)
	o.MaxConnections = cmp.Or(o.MaxConnections, math.MaxInt32)
	o.DrainTimeout = cmp.Or(o.DrainTimeout, defaultDrainTimeout)
	if o.Resolver == nil {
		o.Resolver = net.DefaultResolver
	}
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	g := &Gateway{o: o, listener: l, log: o.Logger, connSlots: make(chan struct{}, o.MaxConnections), lookups: make(chan chan struct{})}
	g.sampledLog = o.Logger.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(core, time.Second, logFirst, logThereafter)
	}))
	var err error
	if g.self, err = selfOf(l.Addr()); err != nil {
		return nil, err
	}
	found, err := g.resolve(ctx)
	if err != nil {
		return nil, err
	}
	for _, a := range found {
		if g.self.is(a.addr) {
			return nil, &SelfError{a.String(), l.Addr().String()}
		}
	}
	g.pool.replace(found)
	return g, nil
}

// Run serves until ctx ends. It then stops accepting and closes each connection once it is idle, at the latest after
// Options.DrainTimeout.
func (g *Gateway) Run(ctx context.Context) {
	work, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	g.log.Info("ready to proxy client requests", zap.Stringer("address", g.listener.Addr()), zap.Strings("endpoints", g.pool.names()))
	var running sync.WaitGroup
	running.Go(func() { g.refreshLoop(work) })
	closed := context.AfterFunc(ctx, func() { _ = g.listener.Close() })
	defer closed()

	var clients sync.WaitGroup
	for {
		conn, err := g.accept()
		if err != nil {
			break
		}
		select {
		case g.connSlots <- struct{}{}:
		default:
			g.sampledLog.Warn("rejected a connection: connection limit reached", zap.Int("limit", g.o.MaxConnections))
			_ = conn.Close()
			continue
		}
		clients.Go(func() {
			defer func() { <-g.connSlots }()
			g.serve(ctx, conn)
		})
	}
	clients.Wait()
	stop()
	running.Wait()
}

// accept returns the next connection. It fails only if the listener is closed.
func (g *Gateway) accept() (*net.TCPConn, error) {
	for pause := acceptRetryMin; ; pause = min(2*pause, acceptRetryMax) {
		conn, err := g.listener.AcceptTCP()
		if err == nil {
			return conn, nil
		}
		if errors.Is(err, net.ErrClosed) {
			return nil, err
		}
		g.sampledLog.Warn("failed to accept a connection; retrying", zap.Error(err))
		time.Sleep(pause)
	}
}

// serve connects a client to a member and copies until both have ended.
func (g *Gateway) serve(ctx context.Context, client *net.TCPConn) {
	defer client.Close()
	fromClient := readGreeting(client)
	t, m, err := g.open(ctx, fromClient)
	if err != nil {
		fromClient.stop()
		if ctx.Err() == nil {
			g.sampledLog.Warn("failed to connect to any endpoint", zap.Stringer("remote-addr", client.RemoteAddr()), zap.Error(err))
		}
		return
	}
	defer g.pool.closed(m)
	defer t.member.Close()
	t.drainTimeout = g.o.DrainTimeout
	t.run(ctx)
}
