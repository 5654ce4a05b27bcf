// Package oneport lets gRPC and HTTP share a port, in plaintext or over TLS, with HTTP/1 or HTTP/2.
//
// The first bytes of a connection distinguish HTTP/1 from HTTP/2. An HTTP/2 connection goes to gRPC immediately, because a gRPC
// client waits for the server's SETTINGS and may then stay idle for hours. If the first request is not gRPC, or comes from a load
// balancer (shared.go), the connection is handed off to the HTTP server (request.go), whose handler must serve gRPC too. So gRPC clients
// get the native transport, with no layer in between.
package oneport

import (
	"cmp"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"
)

// http2Preface is how every HTTP/2 connection, and so every gRPC client, begins; four bytes tell it from HTTP/1.
const http2Preface = "PRI "

const (
	// firstBytesTimeout bounds the wait for the bytes that identify a new connection's protocol.
	firstBytesTimeout   = headerTimeout
	defaultMaxUndecided = 1024
)

// Options select the protocols that a port serves.
type Options struct {
	Logger *zap.Logger
	// NoGRPC and NoHTTP each disable one protocol. Clients that use it are disconnected.
	NoGRPC, NoHTTP bool
	// Hold, if set, delays the handshake of gRPC clients, except quoin's, while it returns true.
	Hold func() bool
	// MaxUndecided limits the connections whose protocol is not yet known; 0 = 1024.
	MaxUndecided int

	timeout time.Duration // instead of firstBytesTimeout
}

// Port splits the connections of one listener between a gRPC listener and an HTTP listener.
type Port struct {
	// GRPC and HTTP yield connections, for grpc.Server.Serve and for an http.Server that comes from NewHTTPServer.
	GRPC, HTTP *Listener

	net.Listener
	options   Options
	undecided *Room // connections whose protocol is not yet known
	done      sync.WaitGroup
}

// New starts accepting connections from l. As with a Gate, l.Accept must fail only when l is closed.
func New(l net.Listener, o Options) *Port {
	if o.timeout == 0 {
		o.timeout = firstBytesTimeout
	}
	p := &Port{
		Listener:  l,
		GRPC:      newListener(l.Addr()),
		HTTP:      newListener(l.Addr()),
		options:   o,
		undecided: newRoom(cmp.Or(o.MaxUndecided, defaultMaxUndecided), o.Logger),
	}
	p.done.Go(p.run)
	return p
}

// Close closes the listener and all connections not yet dispatched, and waits for the port's goroutines to exit.
func (p *Port) Close() error {
	err := p.Listener.Close()
	p.undecided.Close()
	_ = p.GRPC.Close()
	_ = p.HTTP.Close()
	p.done.Wait()
	return err
}

func (p *Port) run() {
	for {
		conn, err := p.Accept()
		if err != nil {
			return
		}
		leave, ok := p.undecided.Enter(conn)
		if !ok {
			_ = conn.Close()
			return
		}
		p.done.Go(func() {
			defer leave()
			p.dispatch(conn, leave)
		})
	}
}

// dispatch reads the first bytes of a connection and passes it to the matching listener. leave removes it from p.undecided.
func (p *Port) dispatch(conn net.Conn, leave func()) {
	first, ok := firstBytes(conn, p.options.timeout)
	if !ok {
		_ = conn.Close()
		return
	}
	peeked := &peekedConn{Conn: conn, first: first}
	isHTTP2 := string(first) == http2Preface
	if isHTTP2 && p.options.Hold != nil && p.options.Hold() {
		leave() // all clients of the member may wait, and must not evict each other
		var err error
		if peeked.first, err = holdHandshake(conn, first, p.holds); err != nil {
			_ = conn.Close()
			return
		}
	}
	switch {
	case isHTTP2 && !p.options.NoGRPC && !p.options.NoHTTP:
		p.GRPC.deliver(newUndecidedConn(peeked, p.HTTP))
	case isHTTP2 && !p.options.NoGRPC:
		p.GRPC.deliver(peeked)
	case !p.options.NoHTTP:
		p.HTTP.deliver(peeked)
	default:
		_ = conn.Close()
	}
}

// firstBytes reads as many bytes as it takes to tell HTTP/2 from anything else.
func firstBytes(conn net.Conn, timeout time.Duration) (first []byte, ok bool) {
	_ = conn.SetReadDeadline(time.Now().Add(timeout))
	first = make([]byte, len(http2Preface))
	for n := 0; n < len(first); {
		read, err := conn.Read(first[n:])
		n += read
		if string(first[:n]) != http2Preface[:n] {
			first = first[:n]
			break
		}
		if err != nil {
			return nil, false
		}
	}
	_ = conn.SetReadDeadline(time.Time{})
	return first, true
}
