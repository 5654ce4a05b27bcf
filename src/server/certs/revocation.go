package certs

import (
	"crypto/tls"
	"net"
	"sync"

	"go.uber.org/zap"
)

// TrackClient subjects a connection that was accepted with the configuration Client to later CRLs.
func (c *Certs) TrackClient(conn *tls.Conn) { c.client.store.Track(conn) }

// TrackPeer is like TrackClient, for Peer.
func (c *Certs) TrackPeer(conn *tls.Conn) { c.peer.store.Track(conn) }

// TrackDialed is like TrackClient, for Dialer. A member sends its raft log over connections of both directions.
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
