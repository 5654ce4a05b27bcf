// Package connlimit bounds the open connections of a group of listeners, so that one host cannot lock the others out.
//
// The limit is reached when the file descriptors or the memory are used up. A new connection then replaces an idle one of a host that
// has at least as many, or of its own host. So a client that leaks connections loses the leaked ones, and keeps those in use. If none is
// idle, it gets one of a few spare places until newer connections push it out, which is long enough for a health check. It then replaces
// a busy connection of a host that has far more than its share, or is closed.
package connlimit

import (
	"container/list"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/internal/limits/memlimit"
)

// logInterval is the minimum time between two warnings.
const logInterval = 10 * time.Second

// Options of a Limiter.
type Options struct {
	// Endpoint names the listeners in logs and metrics: client, metrics or peer.
	Endpoint string
	// Max is the most connections for which there are file descriptors, and Spare the number of places beyond the limit.
	Max, Spare int
	// Memory counts all connections, and admits those beyond the first Min.
	Memory *memlimit.Gauge
	Min    int
	// HeaderBytes is the memory that the headers of one request may take. 0 reserves none.
	HeaderBytes int64
	// Busy returns the RemoteAddr results of the connections that have open requests or streams. It is not called while few are open,
	// and may be nil.
	Busy   func() []net.Addr
	Logger *zap.Logger
}

// Stats is the state of a Limiter.
type Stats struct {
	Endpoint string
	// Max estimates how many connections fit into the file descriptors and the memory, including the open ones.
	Open, Max int
	// Refused counts the connections that got no place or lost a spare one, ClosedIdle and ClosedBusy those that a new one replaced.
	Refused, ClosedIdle, ClosedBusy uint64
}

// Limiter is one limit. It counts a connection from its accept, so pending handshakes are included.
type Limiter struct {
	o     Options
	began time.Time

	mu       sync.Mutex // guards what follows; never held across I/O, but across Options.Busy
	stats    Stats
	hosts    map[string]*host
	spare    []*conn           // oldest first
	busy     map[net.Addr]bool // as of busyAt
	busyAt   time.Duration
	warnedAt time.Time

	newReservations int // since the last releaseBusy
}

// host has the connections from one IP address, or from Unix sockets.
type host struct {
	name  string
	conns list.List // of *conn; those that were examined last are at the back
}

// New returns a Limiter without connections.
func New(o Options) *Limiter {
	return &Limiter{o: o, began: time.Now(), stats: Stats{Endpoint: o.Endpoint}, hosts: map[string]*host{}}
}

// Stats returns the current state.
func (l *Limiter) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	stats, more := l.stats, int(l.o.Memory.FreeBytes(memlimit.Full)/memlimit.MaxConnectionBytes)
	stats.Max = min(max(l.regular()+more, l.o.Min), l.o.Max)
	return stats
}

func (l *Limiter) now() time.Duration { return time.Since(l.began) }

// Wrap returns a listener whose connections count toward the limit.
func (l *Limiter) Wrap(inner net.Listener) net.Listener { return listener{inner, l} }

type listener struct {
	net.Listener
	limiter *Limiter
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if c := l.limiter.admit(raw); c != nil {
			return c, nil
		}
	}
}

// admit counts a new connection, or closes it and returns nil.
func (l *Limiter) admit(raw net.Conn) *conn {
	c := &conn{Conn: WrapRaw(raw), limiter: l}
	c.touch(0)
	var name string
	c.remote, name = identify(raw.RemoteAddr())
	l.mu.Lock()
	remedy := l.lack()
	if remedy == "" {
		l.add(c, name)
		l.spare = slices.Delete(l.spare, 0, min(len(l.spare), l.o.Max-l.regular())) // there is room for them now
		l.mu.Unlock()
		return c
	}
	largest := l.largestHosts()
	warn := l.warning(largest[0], remedy)
	l.add(c, name)
	dropped := l.replace(c, largest)
	if dropped != nil {
		l.remove(dropped)
	}
	l.mu.Unlock()
	warn()
	if dropped != nil {
		_ = dropped.Conn.Close()
	}
	if dropped == c {
		return nil
	}
	return c
}

// regular returns the number of connections that are not in a spare place. It requires mu.
func (l *Limiter) regular() int { return l.stats.Open - len(l.spare) }

// lack returns how to raise the limit that is reached, or "" if none is. It requires mu.
func (l *Limiter) lack() (remedy string) {
	switch open := l.regular(); {
	case open >= l.o.Max:
		return "raise the limit of open files (ulimit -n, LimitNOFILE)"
	case open >= max(l.o.Min, 1) && !l.o.Memory.Allows(memlimit.MaxConnectionBytes, memlimit.Full):
		return "raise the memory limit or --memory-budget-bytes"
	}
	return ""
}

// identify returns a copy of addr, whose pointer identifies the connection, and the name of its host.
func identify(addr net.Addr) (own net.Addr, host string) {
	switch a := addr.(type) {
	case *net.TCPAddr:
		return new(*a), a.IP.String()
	case *net.UnixAddr:
		if a != nil {
			return new(*a), "unix"
		}
	}
	return &net.UnixAddr{Net: "unix"}, "unix"
}

// add and remove require mu.
func (l *Limiter) add(c *conn, name string) {
	if c.host = l.hosts[name]; c.host == nil {
		c.host = &host{name: name}
		l.hosts[name] = c.host
	}
	c.place = c.host.conns.PushBack(c)
	l.stats.Open++
	l.o.Memory.AddSockets(1)
}

func (l *Limiter) remove(c *conn) {
	if c.place == nil {
		return
	}
	if c.host.conns.Remove(c.place); c.host.conns.Len() == 0 {
		delete(l.hosts, c.host.name)
	}
	c.place = nil
	c.unreserve()
	l.stats.Open--
	l.o.Memory.AddSockets(-1)
	l.spare = slices.DeleteFunc(l.spare, func(s *conn) bool { return s == c })
}

// warning returns a function that logs that the limit is reached, unless that was logged recently. The caller holds mu.
func (l *Limiter) warning(largest *host, remedy string) func() {
	if time.Since(l.warnedAt) < logInterval {
		return func() {}
	}
	l.warnedAt = time.Now()
	fields := []zap.Field{
		zap.String("endpoint", l.o.Endpoint), zap.Int("limit", l.regular()),
		zap.String("top-host", largest.name), zap.Int("top-host-connections", largest.conns.Len()),
		zap.String("remedy", "check the top host for a connection leak, or "+remedy),
	}
	return func() { l.o.Logger.Warn("too many connections; closing idle ones or refusing new ones", fields...) }
}

// conn is a connection that counts until it is closed.
type conn struct {
	net.Conn
	limiter *Limiter
	remote  net.Addr
	usedAt  atomic.Int64 // of the last read or write, as a result of Limiter.now, plus the credit that writes have earned

	unansweredBytes atomic.Int64 // see headers.go
	reserved        atomic.Bool

	// Limiter.mu guards these.
	host  *host
	place *list.Element // in host.conns; nil once it does not count
}

// touch records a use. Concurrent calls may lose some credit.
func (c *conn) touch(credit time.Duration) {
	now := c.limiter.now()
	c.usedAt.Store(int64(min(max(time.Duration(c.usedAt.Load()), now)+credit, now+maxCredit)))
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.touch(0)
	if err := c.received(int64(n)); err != nil {
		return 0, err
	}
	return n, err
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	c.touch(writeCredit)
	c.unreserve()
	return c.Conn.Write(p)
}

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// NetConn returns the wrapped connection, as tls.Conn does.
func (c *conn) NetConn() net.Conn { return c.Conn }

// CloseWrite shuts down the sending side.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Close implements net.Conn.
func (c *conn) Close() error {
	err := c.Conn.Close()
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.limiter.remove(c)
	return err
}
