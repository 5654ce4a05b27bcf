package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/limits/connlimit"
)

// maxIdleConns bounds the idle connections per member. Dozens of lease renewals may be forwarded to the leader at once.
const maxIdleConns = 64

// RoundTripper sends requests to http and https over TCP, and to unix and unixs, whose host part names a socket file.
type RoundTripper struct {
	tcp, unix *http.Transport
}

// NewRoundTripper returns a RoundTripper for small requests and responses. It uses only TLS, Secured, Dialer, DialTimeout,
// WriteTimeout and MaxConnsPerHost from c.
func NewRoundTripper(c Config) *RoundTripper {
	r := newRoundTripper(c.withDefaults(), 0)
	r.tcp.MaxConnsPerHost, r.unix.MaxConnsPerHost = c.MaxConnsPerHost, c.MaxConnsPerHost
	return r
}

func newRoundTripper(c Config, readTimeout time.Duration) *RoundTripper {
	over := func(network string) *http.Transport {
		dial := func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := base.AfterLookup(ctx, c.DialTimeout)
			defer cancel()
			conn, err := c.Dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, &dialError{err}
			}
			return &deadlineConn{Conn: connlimit.WrapRaw(conn), read: readTimeout, write: c.WriteTimeout}, nil
		}
		return &http.Transport{
			DialContext: dial,
			DialTLSContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				start := time.Now()
				conn, err := dial(ctx, network, address)
				if err != nil {
					return nil, err
				}
				// If DNS was slow here, it probably is for the peer, which looks up the names in this member's certificate.
				ctx, cancel := context.WithTimeout(ctx, c.DialTimeout+time.Since(start))
				defer cancel()
				return c.handshake(ctx, conn, address)
			},
			// HTTP/2 would put both streams and the posts on one connection, and etcd does not speak it here.
			TLSNextProto:        map[string]func(string, *tls.Conn) http.RoundTripper{},
			MaxIdleConnsPerHost: maxIdleConns,
			IdleConnTimeout:     time.Minute,
			ReadBufferSize:      readBufferBytes,
			WriteBufferSize:     readBufferBytes,
		}
	}
	return &RoundTripper{tcp: over("tcp"), unix: over("unix")}
}

// handshake performs the TLS handshake on a new connection with the current settings. It closes the connection on failure.
func (c Config) handshake(ctx context.Context, conn net.Conn, address string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("peer: %w", err)
	}
	settings := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.TLS != nil {
		settings = c.TLS()
	}
	if settings.ServerName == "" {
		settings = settings.Clone()
		settings.ServerName, _, _ = strings.Cut(host, "%") // addresses in certificates have no IPv6 zone
	}
	secure := tls.Client(conn, settings)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, &dialError{err}
	}
	if c.Secured != nil {
		c.Secured(secure)
	}
	return secure, nil
}

// dialError is a failed dial or TLS handshake. No part of the request was written.
type dialError struct{ error }

func (e *dialError) Unwrap() error { return e.error }

// RoundTrip implements http.RoundTripper.
func (r *RoundTripper) RoundTrip(req *http.Request) (*http.Response, error) {
	scheme, over := "http", r.unix
	switch req.URL.Scheme {
	case "unix":
	case "unixs":
		scheme = "https"
	default:
		return r.tcp.RoundTrip(req)
	}
	sent, to := *req, *req.URL // do not modify the caller's request
	to.Scheme, sent.URL = scheme, &to
	return over.RoundTrip(&sent)
}

// CloseIdleConnections closes idle connections. http.Client.CloseIdleConnections calls it.
func (r *RoundTripper) CloseIdleConnections() {
	r.tcp.CloseIdleConnections()
	r.unix.CloseIdleConnections()
}

// writeAttempts is how often a blocked write is tried within its timeout. A kernel wakes a writer only after much of the send buffer has
// drained, which takes long on a slow link. A new attempt uses any free space, and so shows the progress.
const writeAttempts = 5

// deadlineConn ends a read or a write that makes no progress for its timeout; 0 = never.
type deadlineConn struct {
	net.Conn
	read, write time.Duration
}

func (c *deadlineConn) Read(b []byte) (int, error) {
	if c.read > 0 {
		if err := c.SetReadDeadline(time.Now().Add(c.read)); err != nil {
			return 0, err
		}
	}
	return c.Conn.Read(b)
}

func (c *deadlineConn) Write(b []byte) (written int, err error) {
	if c.write <= 0 {
		return c.Conn.Write(b)
	}
	for idle := 0; idle < writeAttempts; idle++ {
		if err := c.SetWriteDeadline(time.Now().Add(c.write / writeAttempts)); err != nil {
			return written, err
		}
		var n int
		n, err = c.Conn.Write(b[written:])
		if written += n; !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
		if n > 0 {
			idle = 0
		}
	}
	return written, err
}
