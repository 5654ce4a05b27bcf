package oneport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// This file provides a listener that drops connections that stay silent or fail the TLS handshake.
//
// Accept returns a connection once its TLS handshake is complete or, for plaintext, once its first byte has arrived. This step has
// a timeout, and the number of pending connections is limited.

const (
	// defaultTimeout matches etcd's client port.
	defaultTimeout = 10 * time.Second
	// defaultMaxWaiting is far more connections than the members or clients of one cluster open at once.
	defaultMaxWaiting = 1024
	// acceptRetryMin and acceptRetryMax bound the backoff after a failed Accept. Errors such as running out of file descriptors
	// are temporary.
	acceptRetryMin = 5 * time.Millisecond
	acceptRetryMax = time.Second
	// Each second, the first logFirst rejected connections are logged, and then one in logThereafter. This keeps remote clients
	// from filling the disk.
	logFirst, logThereafter = 100, 1000
	// lingerTimeout and lingerBytes bound the draining of a rejected connection, which lets the client receive the TLS alert.
	lingerTimeout = time.Second
	lingerBytes   = 64 << 10
	// recordHandshake is the first byte of a TLS handshake. No plaintext request starts with it.
	recordHandshake = 0x16
)

// Tracker may close a connection later, for example because its certificate is revoked.
type Tracker interface{ Track(*tls.Conn) }

// GateOptions of a Gate.
type GateOptions struct {
	// Endpoint names the port in log messages: client or peer.
	Endpoint string
	// TLS configures handshakes. If it is nil, all connections are plaintext.
	TLS *tls.Config
	// Tracker, if set, gets each TLS connection after its handshake.
	Tracker Tracker
	// Plain accepts plaintext connections in addition to TLS ones.
	Plain bool
	// Hold, if set, delays the TLS handshake of clients that offer only HTTP/2, except quoin's, while it returns true.
	Hold func() bool
	// Timeout bounds the wait for the handshake or the first byte; 0 = 10 s.
	Timeout time.Duration
	// MaxWaiting limits the number of pending connections; 0 = 1024.
	MaxWaiting int
	// Logger may be nil.
	Logger *zap.Logger
}

// Gate wraps a net.Listener. It returns TLS connections as *tls.Conn, with the handshake complete.
type Gate struct {
	net.Listener
	o        GateOptions
	log      *zap.Logger
	room     *Room
	admitted chan net.Conn
	closed   chan struct{}
	close    sync.Once
	done     sync.WaitGroup
}

// NewGate wraps l in a Gate. Closing the Gate closes l.
func NewGate(l net.Listener, o GateOptions) *Gate {
	if o.Timeout == 0 {
		o.Timeout = defaultTimeout
	}
	if o.MaxWaiting == 0 {
		o.MaxWaiting = defaultMaxWaiting
	}
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	log := o.Logger.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(core, time.Second, logFirst, logThereafter)
	}))
	g := &Gate{Listener: l, o: o, log: log, admitted: make(chan net.Conn), closed: make(chan struct{})}
	g.room = newRoom(o.MaxWaiting, log.With(zap.String("endpoint", o.Endpoint), zap.Stringer("address", l.Addr())))
	g.done.Go(g.run)
	return g
}

// Accept implements net.Listener. Its only error is net.ErrClosed.
func (g *Gate) Accept() (net.Conn, error) {
	select {
	case conn := <-g.admitted:
		return conn, nil
	case <-g.closed:
		return nil, net.ErrClosed
	}
}

// Borrow returns a listener that accepts the Gate's connections. Closing it leaves the Gate open, for the next server.
func (g *Gate) Borrow() net.Listener { return &borrowed{Gate: g, returned: make(chan struct{})} }

type borrowed struct {
	*Gate
	once     sync.Once
	returned chan struct{}
}

// Accept implements net.Listener.
func (b *borrowed) Accept() (net.Conn, error) {
	select {
	case conn := <-b.admitted:
		return conn, nil
	case <-b.closed:
	case <-b.returned:
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (b *borrowed) Close() error {
	b.once.Do(func() { close(b.returned) })
	return nil
}

// Close closes the listener and all pending connections, and waits for the gate's goroutines to exit.
func (g *Gate) Close() error {
	err := g.Listener.Close()
	g.close.Do(func() { close(g.closed) })
	g.room.Close()
	g.done.Wait()
	return err
}

func (g *Gate) run() {
	for {
		conn, err := g.accept()
		if err != nil {
			return
		}
		leave, ok := g.room.Enter(conn)
		if !ok {
			_ = conn.Close()
			return
		}
		g.done.Go(func() {
			defer leave()
			g.handle(conn)
		})
	}
}

// accept returns the next connection. It fails only if the listener is closed.
func (g *Gate) accept() (net.Conn, error) {
	for pause := acceptRetryMin; ; pause = min(2*pause, acceptRetryMax) {
		conn, err := g.Listener.Accept()
		if err == nil || errors.Is(err, net.ErrClosed) {
			return conn, err
		}
		g.log.Warn("failed to accept a connection; retrying",
			zap.String("endpoint", g.o.Endpoint), zap.Stringer("address", g.Addr()), zap.Error(err))
		select {
		case <-time.After(pause):
		case <-g.closed:
		}
	}
}

// handle passes a connection to Accept if it is admitted, and closes it otherwise.
func (g *Gate) handle(conn net.Conn) {
	admitted, err := g.admit(conn)
	if err == nil {
		select {
		case g.admitted <- admitted:
			return
		case <-g.closed:
		}
	}
	_ = conn.Close()
}

// admit waits for the TLS handshake, or for the first byte of a plaintext connection.
func (g *Gate) admit(conn net.Conn) (net.Conn, error) {
	raw, deadline := conn, time.Now().Add(g.o.Timeout)
	if err := raw.SetDeadline(deadline); err != nil {
		return nil, err
	}
	if g.o.TLS == nil || g.o.Plain {
		first := make([]byte, 1)
		if _, err := conn.Read(first); err != nil {
			return nil, err
		}
		conn = &peekedConn{conn, first}
		if g.o.TLS == nil || first[0] != recordHandshake {
			return conn, raw.SetDeadline(time.Time{})
		}
	}
	if g.o.Hold != nil && g.o.Hold() {
		var err error
		if conn, err = g.holdTLS(conn); err != nil {
			return nil, err
		}
		deadline = time.Now().Add(g.o.Timeout)
		_ = raw.SetDeadline(deadline) // the handshake reports a closed connection
	}
	secure := tls.Server(conn, g.o.TLS)
	// Let the connection's deadline expire first, because its error includes the remote address.
	ctx, cancel := context.WithDeadline(context.Background(), deadline.Add(time.Second))
	defer cancel()
	if err := secure.HandshakeContext(ctx); err != nil {
		g.logRejected(secure, err)
		linger(raw)
		return nil, err
	}
	if g.o.Tracker != nil {
		g.o.Tracker.Track(secure)
	}
	return secure, raw.SetDeadline(time.Time{})
}

// linger lets a rejected client read the TLS alert. A TLS 1.3 client considers its handshake complete and sends its request.
// Closing a connection with unread data resets it, which discards the alert.
func linger(conn net.Conn) {
	half, ok := conn.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil || conn.SetReadDeadline(time.Now().Add(lingerTimeout)) != nil {
		return
	}
	_, _ = io.CopyN(io.Discard, conn, lingerBytes)
}

// logRejected logs the "rejected connection" line that operators search for, with the SANs of any client certificate.
func (g *Gate) logRejected(conn *tls.Conn, err error) {
	if errors.Is(err, net.ErrClosed) {
		return // closed locally
	}
	state := conn.ConnectionState()
	fields := []zap.Field{zap.Stringer("remote-addr", conn.RemoteAddr()), zap.String("server-name", state.ServerName)}
	if len(state.PeerCertificates) > 0 {
		leaf := state.PeerCertificates[0]
		fields = append(fields, zap.Stringers("ip-addresses", leaf.IPAddresses), zap.Strings("dns-names", leaf.DNSNames))
	}
	fields = append(fields, zap.Error(err))
	// A TCP health check closes or resets its connection without starting a handshake.
	if _, reset := errors.AsType[syscall.Errno](err); errors.Is(err, io.EOF) || reset && state.Version == 0 {
		g.log.Debug("rejected connection on "+g.o.Endpoint+" endpoint", fields...)
		return
	}
	g.log.Warn("rejected connection on "+g.o.Endpoint+" endpoint", fields...)
}
