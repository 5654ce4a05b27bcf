package certs

import (
	"crypto/tls"
	"net"
	"sync"

	"go.uber.org/zap"

	"quoin.dev/pkg/tlsfiles"
)

// ClientFiles returns the store that tracks the connections of the client ports, or nil if they have no certificate.
func (c *Certs) ClientFiles() *tlsfiles.Store { return c.client.tracker() }

// PeerFiles is like ClientFiles, for the peer port.
func (c *Certs) PeerFiles() *tlsfiles.Store { return c.peer.tracker() }

func (s *portTLS) tracker() *tlsfiles.Store {
	if s == nil {
		return nil
	}
	return s.store
}

// TrackDialed subjects a connection to a peer to later CRLs. A member sends its raft log over connections of both directions.
func (c *Certs) TrackDialed(conn *tls.Conn) { c.dialer.Track(conn) }

// EnforceCRLs closes the tracked connections whose certificates are revoked, until stop is closed.
func (c *Certs) EnforceCRLs(stop <-chan struct{}) {
	var enforcing sync.WaitGroup
	for _, port := range []*portTLS{c.client, c.peer} {
		if port != nil {
			enforcing.Go(func() { port.store.EnforceCRL(stop) })
		}
	}
	c.dialer.EnforceCRL(stop)
	enforcing.Wait()
}

// revocationLogger returns a callback that logs the connections that a CRL has ended. use says what they were for.
func (c *Certs) revocationLogger(use string) func(net.Addr, error) {
	return func(remote net.Addr, reason error) {
		c.log.Warn("closed a connection whose certificate is revoked", zap.String("use", use), zap.Stringer("remote-addr", remote), zap.Error(reason))
	}
}
