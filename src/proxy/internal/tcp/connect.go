package tcp

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"go.uber.org/zap"
)

var errNoMember = errors.New("no endpoints available")

// open returns a tunnel to the first member that responds to the client's greeting. It stays with a silent member if no other healthy
// one is left, because the whole cluster may just be slow.
func (g *Gateway) open(ctx context.Context, fromClient *headReader) (*tunnel, *member, error) {
	tried := map[*member]bool{}
	conn, m, err := g.connect(ctx, tried)
	if err != nil {
		return nil, nil, err
	}
	for {
		t, silent := greet(ctx, fromClient, conn)
		if !silent || !g.pool.hasUntried(tried) {
			return t, m, nil
		}
		nextConn, next, err := g.connect(ctx, tried)
		if err != nil {
			return t, m, nil
		}
		g.recordResult(m, errSilent, time.Time{})
		_ = conn.Close()
		g.pool.closed(m)
		conn, m = nextConn, next
	}
}

// connect tries members in the pool's order and returns the first connection. If all fail, it resolves the endpoints again,
// because the whole cluster may have moved.
func (g *Gateway) connect(ctx context.Context, tried map[*member]bool) (*net.TCPConn, *member, error) {
	var failures []error
	for lookedUp := false; ctx.Err() == nil; {
		m := g.pool.pick(tried)
		if m == nil && !lookedUp {
			lookedUp = true
			g.lookUp(ctx)
			continue
		}
		switch {
		case m == nil && len(failures) == 0:
			return nil, nil, errNoMember
		case m == nil:
			return nil, nil, errors.Join(failures...)
		}
		tried[m] = true
		conn, err := g.verifyAndDial(ctx, m)
		if err == nil {
			return conn, m, nil
		}
		g.pool.closed(m)
		failures = append(failures, err)
	}
	return nil, nil, context.Cause(ctx)
}

// verifyAndDial connects to a member. If Options.TLS is set, it first makes sure that the member's certificate is verified.
func (g *Gateway) verifyAndDial(ctx context.Context, m *member) (*net.TCPConn, error) {
	if g.o.TLS != nil && !g.pool.isVerified(m, g.o.RetryDelay) {
		if err := g.check(ctx, m); err != nil {
			return nil, err
		}
	}
	conn, err := g.dial(ctx, m)
	switch {
	case ctx.Err() != nil: // cancellation is not the member's fault
	case err != nil:
		g.recordResult(m, err, time.Time{})
	case g.o.TLS == nil:
		g.recordResult(m, nil, time.Time{})
	}
	return conn, err
}

func (g *Gateway) dial(ctx context.Context, m *member) (*net.TCPConn, error) {
	if g.self.is(m.addr) {
		return nil, &SelfError{m.String(), g.listener.Addr().String()}
	}
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", m.addr.String())
	if err != nil {
		return nil, err
	}
	return conn.(*net.TCPConn), nil
}

// check tests whether a member accepts connections and, if Options.TLS is set, has a certificate from a trusted CA.
func (g *Gateway) check(ctx context.Context, m *member) error {
	var verified time.Time
	conn, err := g.dial(ctx, m)
	if err == nil {
		if g.o.TLS != nil {
			if err = g.verify(ctx, m, conn); err == nil {
				verified = time.Now()
			}
		}
		_ = conn.Close()
	}
	if ctx.Err() == nil {
		g.recordResult(m, err, verified)
	}
	return err
}

// verify performs a TLS handshake to check a member's certificate and its possession of the key.
func (g *Gateway) verify(ctx context.Context, m *member, conn net.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	settings := g.o.TLS.Client()
	settings.ServerName = m.serverName
	settings.NextProtos = []string{"h2"}
	proven := false
	settings.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		// A member may require a client certificate, and the gateway has none. This callback runs only after the member's
		// certificate and signature have been verified, which is all that matters here.
		proven = true
		return new(tls.Certificate), nil
	}
	secure := tls.Client(conn, settings)
	if err := secure.HandshakeContext(ctx); err != nil && !proven {
		return fmt.Errorf("verify the certificate of %s: %w", m, err)
	}
	_ = secure.SetDeadline(time.Now().Add(dialTimeout))
	_ = secure.Close()
	return nil
}

// recordResult reports the result of a connection attempt to the pool, and logs a change in the member's health.
func (g *Gateway) recordResult(m *member, err error, verified time.Time) {
	if !g.pool.recordResult(m, err, verified) {
		return
	}
	fields := []zap.Field{zap.Stringer("endpoint", m), zap.Stringer("address", m.addr)}
	if err == nil {
		g.log.Info("endpoint is available again", fields...)
		return
	}
	level := zap.WarnLevel
	if g.pool.hasOther(m) {
		level = zap.InfoLevel
	}
	g.log.Log(level, "endpoint is unavailable; skipping it", append(fields, zap.Duration("retry-delay", g.o.RetryDelay), zap.Error(err))...)
}
