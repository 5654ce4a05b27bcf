package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"quoin.dev/pkg/tlsfiles"
)

const (
	// handshakeTimeout limits a client's handshake, including the DNS lookups that verify its address.
	handshakeTimeout = 10 * time.Second
	// maxHandshakes limits concurrent handshakes. Further clients wait in the kernel's listen backlog.
	maxHandshakes = 1024
)

// tlsListener completes handshakes concurrently before Accept returns, so a slow client does not block others. It returns
// *tls.Conn, as net/http requires.
type tlsListener struct {
	net.Listener
	files  *tlsfiles.Store
	config *tls.Config
	info   TLSInfo
	ready  chan net.Conn
	failed chan error // accept errors; the caller decides whether to continue

	ctx  context.Context // canceled when the listener is closed
	stop context.CancelFunc
}

// NewTLSListener wraps l with TLS. If a client certificate has SANs, one must match the client's address, unless
// SkipClientSANVerify is set. While the listener is open, it closes the connections whose certificates CRLFile revokes.
func NewTLSListener(l net.Listener, tlsinfo *TLSInfo) (net.Listener, error) {
	if tlsinfo == nil || tlsinfo.Empty() {
		return nil, errors.New("transport: a TLS listener needs a certificate and a key")
	}
	store, err := tlsinfo.openServer()
	if err != nil {
		return nil, err
	}
	t := &tlsListener{
		Listener: l, files: store, config: tlsinfo.serverConfig(store), info: *tlsinfo, ready: make(chan net.Conn), failed: make(chan error),
	}
	t.ctx, t.stop = context.WithCancel(context.Background())
	go t.acceptAll()
	go store.EnforceCRL(t.ctx.Done())
	return t, nil
}

func (l *tlsListener) acceptAll() {
	defer l.stop()
	slots := make(chan struct{}, maxHandshakes)
	for {
		c, err := l.Listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // for example, out of file descriptors
			select {
			case l.failed <- err:
			case <-l.ctx.Done():
				return
			}
			continue
		}
		select {
		case slots <- struct{}{}:
		case <-l.ctx.Done():
			_ = c.Close()
			return
		}
		go func() {
			defer func() { <-slots }()
			l.handshake(tls.Server(c, l.config))
		}()
	}
}

func (l *tlsListener) handshake(c *tls.Conn) {
	ctx, cancel := context.WithTimeout(l.ctx, handshakeTimeout)
	defer cancel()
	err := c.HandshakeContext(ctx)
	if err == nil && !l.info.SkipClientSANVerify {
		err = verifyAddress(ctx, c.RemoteAddr(), c.ConnectionState())
	}
	if err != nil {
		if l.info.HandshakeFailure != nil {
			l.info.HandshakeFailure(c, err)
		}
		_ = c.Close()
		return
	}
	l.files.Track(c)
	select {
	case l.ready <- c:
	case <-l.ctx.Done():
		_ = c.Close()
	}
}

// Accept implements net.Listener.
func (l *tlsListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.ready:
		return c, nil
	case err := <-l.failed:
		return nil, err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. Connections that were not accepted are closed.
func (l *tlsListener) Close() error {
	l.stop()
	return l.Listener.Close()
}

// verifyAddress accepts a certificate that has no SANs, has the client's IP address, or has a DNS name or wildcard that matches
// a host name of that address.
func verifyAddress(ctx context.Context, from net.Addr, state tls.ConnectionState) error {
	tcp, ok := from.(*net.TCPAddr)
	if !ok || len(state.VerifiedChains) == 0 {
		return nil
	}
	leaf := state.VerifiedChains[0][0]
	ip := tcp.IP.String()
	if len(leaf.IPAddresses)+len(leaf.DNSNames) == 0 || leaf.VerifyHostname(ip) == nil {
		return nil
	}
	if len(leaf.DNSNames) > 0 && (hasAddress(ctx, leaf, tcp.IP) || hasHost(ctx, leaf, ip)) {
		return nil
	}
	return fmt.Errorf("transport: the client certificate is valid for %q and %v, but the connection is from %s", leaf.DNSNames, leaf.IPAddresses, ip)
}

func hasAddress(ctx context.Context, leaf *x509.Certificate, ip net.IP) bool {
	return slices.ContainsFunc(leaf.DNSNames, func(name string) bool {
		addresses, err := net.DefaultResolver.LookupHost(ctx, name)
		return err == nil && slices.ContainsFunc(addresses, func(a string) bool { return net.ParseIP(a).Equal(ip) })
	})
}

func hasHost(ctx context.Context, leaf *x509.Certificate, ip string) bool {
	hosts, err := net.DefaultResolver.LookupAddr(ctx, ip)
	return err == nil && slices.ContainsFunc(hosts, func(host string) bool { return leaf.VerifyHostname(host) == nil })
}
