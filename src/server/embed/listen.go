package embed

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"quoin.dev/pkg/transport"

	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/limits/connlimit"
	"quoin.dev/server/port/oneport"
)

// Handshake timeouts for new connections, as in etcd.
const (
	clientGateTimeout = 10 * time.Second
	peerGateTimeout   = 5 * time.Second
	// plainClientTimeout applies without TLS, where the gate waits for the first request. A pool may connect long before that.
	plainClientTimeout = 5 * time.Minute
)

// minWaitingClients is the least bound on the handshakes of a client port.
const minWaitingClients = 1024

// listenAddr is the address of one listener, which may serve several URLs.
type listenAddr struct {
	url           url.URL // the first of those URLs
	secure, plain bool
}

// address returns the arguments for net.Listen.
func (p listenAddr) address() (network, address string) {
	if strings.HasPrefix(p.url.Scheme, "unix") {
		return "unix", p.url.Host + p.url.Path
	}
	return "tcp", p.url.Host
}

// listenAddrs merges URLs that differ only in whether they use TLS. URLs with port 0 are never merged.
func listenAddrs(urls []url.URL) []*listenAddr {
	var all []*listenAddr
	known := map[string]*listenAddr{}
	for _, u := range urls {
		p := &listenAddr{url: u}
		network, address := p.address()
		if former := known[network+address]; former != nil && u.Port() != "0" {
			p = former
		} else {
			known[network+address] = p
			all = append(all, p)
		}
		if u.Scheme == "https" || u.Scheme == "unixs" {
			p.secure = true
		} else {
			p.plain = true
		}
	}
	return all
}

// listenOptions configure either the client or the peer listeners.
type listenOptions struct {
	tls       *tls.Config // nil: TLS URLs are an error
	gate      oneport.GateOptions
	limiter   *connlimit.Limiter   // nil: no limit
	inherited *inheritedSockets    // may be nil
	sockets   transport.SocketOpts // for new listeners
}

func (s *Server) listenOptions(endpoint string, secure *tls.Config, timeout time.Duration, limiter *connlimit.Limiter) listenOptions {
	return listenOptions{
		tls:       secure,
		limiter:   limiter,
		gate:      oneport.GateOptions{Endpoint: endpoint, Timeout: timeout, Logger: s.logger},
		inherited: s.inherited,
		sockets:   transport.SocketOpts{ReusePort: s.cfg.SocketReusePort, ReuseAddress: s.cfg.SocketReuseAddress},
	}
}

// listenAll opens all ports. After an error the caller closes those that are open.
func (s *Server) listenAll() (err error) {
	clients := s.listenOptions("client", s.certs.Client(), clientGateTimeout, s.limits.client)
	clients.gate.Tracker = s.certs.ClientFiles()
	peers := s.listenOptions("peer", s.certs.Peer(), base.ScaleTimeout(peerGateTimeout, s.cfg.Raft.ElectionTimeout), s.limits.peer)
	peers.gate.Tracker = s.certs.PeerFiles()
	metrics := clients
	metrics.limiter = s.limits.metric
	grpcClients := clients
	grpcClients.gate.Hold = s.holdsClients
	for _, group := range []struct {
		urls []url.URL
		how  listenOptions
		to   *[]net.Listener
	}{
		{s.cfg.ListenPeerURLs, peers, &s.peers},
		{s.cfg.ListenClientURLs, grpcClients, &s.clients.grpc},
		{s.cfg.ListenClientHTTPURLs, clients, &s.clients.http},
		{s.cfg.ListenMetricsURLs, metrics, &s.clients.metrics},
	} {
		if *group.to, err = listen(group.urls, group.how); err != nil {
			return err
		}
	}
	return nil
}

// listen opens a gate for every address. After an error none is open.
func listen(urls []url.URL, how listenOptions) ([]net.Listener, error) {
	var open []net.Listener
	for _, p := range listenAddrs(urls) {
		l, err := listenOne(p, how)
		if err != nil {
			closeAll(open)
			return nil, err
		}
		o := how.gate
		if how.limiter != nil {
			l = how.limiter.Wrap(l)
			if o.Endpoint == "client" { // all clients of a failed member connect at once
				o.MaxWaiting = max(how.limiter.Stats().Max/2, minWaitingClients)
			}
		}
		if p.secure {
			o.TLS, o.Plain = how.tls, p.plain
		} else if o.Endpoint == "client" {
			o.Timeout = plainClientTimeout
		}
		open = append(open, oneport.NewGate(l, o))
	}
	return open, nil
}

func listenOne(p *listenAddr, how listenOptions) (net.Listener, error) {
	if p.secure && how.tls == nil {
		return nil, fmt.Errorf("embed: %s requires a TLS certificate and key", p.url.String())
	}
	network, address := p.address()
	if l := how.inherited.take(network, address); l != nil {
		return l, nil
	}
	if network == "unix" && isSocket(address) {
		// Remove a stale socket file that a killed process left behind. Any other kind of file stays and makes Listen fail.
		if err := os.Remove(address); err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, fmt.Errorf("embed: remove the stale socket of %s: %w", p.url.String(), err)
		}
	}
	var config net.ListenConfig
	if network == "tcp" && !how.sockets.Empty() {
		config.Control = how.sockets.Control
	}
	l, err := config.Listen(context.Background(), network, address)
	if err != nil {
		return nil, fmt.Errorf("embed: listen on %s: %w", p.url.String(), err)
	}
	return l, nil
}

func isSocket(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&os.ModeSocket != 0
}

func closeAll(listeners []net.Listener) {
	for _, l := range listeners {
		_ = l.Close()
	}
}

func addrs(listeners []net.Listener) []net.Addr {
	list := make([]net.Addr, len(listeners))
	for i, l := range listeners {
		list[i] = l.Addr()
	}
	return list
}
