package oneport

import (
	"context"
	"crypto/tls"
	"math"
	"net"
	"net/http"
	"time"

	"golang.org/x/net/http2"
)

// Limits of HTTP connections. As in etcd, idle ones stay open: a request that races with the close would fail.
const (
	headerTimeout  = 5 * time.Minute
	headerMaxBytes = 64 << 10
)

// HTTP/2 flow-control windows. The gRPC server announces its windows before a connection is handed off, so they must not be larger
// than the HTTP server's. Fixed windows also turn off gRPC's bandwidth estimation, which answers most requests with a ping and a window update.
const (
	streamWindowBytes = 2 << 20  // holds the largest request with default limits
	ConnWindowBytes   = 32 << 20 // of the gRPC server, which reopens it as data arrives: it bounds the bytes per round trip, not memory

	// httpConnWindowBytes leaves flow control to the streams. The HTTP server reopens this window only as handlers read, so with a
	// small one, requests that wait would block the others. net/http documents a maximum of 4 MiB but accepts more; a test pins that.
	httpConnWindowBytes = 1 << 30
)

// NewHTTPServer returns a server for Port.HTTP. maxStreams limits the concurrent requests on one HTTP/2 connection; additional
// ones wait. There is no overall request or response timeout, since watches are long-lived. Handlers set their own.
func NewHTTPServer(handler http.Handler, maxStreams uint32) *http.Server {
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true) // TLS is terminated before connections reach this server
	server := &http.Server{
		Handler:   withTLSState(handler),
		Protocols: &protocols,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:          int(min(maxStreams, math.MaxInt32)),
			MaxReceiveBufferPerStream:     streamWindowBytes,
			MaxReceiveBufferPerConnection: httpConnWindowBytes,
		},
		ReadHeaderTimeout: headerTimeout,
		MaxHeaderBytes:    headerMaxBytes,
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return context.WithValue(ctx, stateKey{}, stateOf(conn))
		},
	}
	// Use HTTP/2 from golang.org/x/net, whose version go.mod controls. With the copy in net/http, any client can crash a process
	// that was built with a Go version before 1.26.9 (GO-2026-6617).
	//lint:ignore SA1019 the notice advises the copy in net/http
	if err := http2.ConfigureServer(server, &http2.Server{}); err != nil {
		panic(err) // it fails only on cipher suites, and none are set
	}
	return server
}

// stateKey is the request context key for the connection's TLS state.
type stateKey struct{}

// withTLSState sets Request.TLS, which net/http sets only when it handles TLS itself.
func withTLSState(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.TLS, _ = r.Context().Value(stateKey{}).(*tls.ConnectionState)
		next.ServeHTTP(w, r)
	})
}
