package tlsfiles

import (
	"crypto/tls"
	"runtime"
	"sync"
	"time"
	"weak"
)

// crlInterval is how often EnforceCRL looks for a new CRL. A check of unchanged files costs two stat calls.
const crlInterval = 100 * time.Millisecond

// openConns are the connections that a later CRL or CA file may refuse. The references are weak, so no caller has to report a closed connection.
type openConns struct {
	mu      sync.Mutex
	conns   map[weak.Pointer[tls.Conn]]struct{}
	checked *trust // all of conns have passed its check
}

// Track makes the store close a connection once the CRL revokes the certificate of its other end. The handshake must be complete.
// The store notices a new CRL at its next handshake, and while EnforceCRL runs. UntrustedClients also covers these connections.
func (s *Store) Track(conn *tls.Conn) {
	if s.o.CRL == "" && s.o.CA == "" {
		return
	}
	key := weak.Make(conn)
	runtime.AddCleanup(conn, s.open.forget, key)
	s.open.mu.Lock()
	s.open.conns[key] = struct{}{}
	s.open.mu.Unlock()
	s.closeIfRevoked(*s.trust.value.Load(), conn) // the CRL may have changed during the handshake
}

func (o *openConns) forget(key weak.Pointer[tls.Conn]) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.conns, key)
}

// EnforceCRL applies changes of the CRL to the tracked connections until stop is closed. Without a CRL it returns at once.
func (s *Store) EnforceCRL(stop <-chan struct{}) {
	if s.o.CRL == "" {
		return
	}
	ticker := time.NewTicker(crlInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			s.currentTrust()
		case <-stop:
			return
		}
	}
}

// currentTrust reloads the CAs and CRLs if necessary, and closes the connections that they revoke.
func (s *Store) currentTrust() *trust {
	t := s.trust.get()
	if s.o.CRL == "" {
		return t
	}
	for _, conn := range s.open.uncheckedAgainst(t) {
		s.closeIfRevoked(t, conn)
	}
	return t
}

// uncheckedAgainst returns all connections the first time that it gets t, and otherwise none.
func (o *openConns) uncheckedAgainst(t *trust) []*tls.Conn {
	o.mu.Lock()
	checked := o.checked == t
	o.checked = t
	o.mu.Unlock()
	if checked {
		return nil
	}
	return o.all()
}

// all includes closed connections that have not been garbage collected.
func (o *openConns) all() (conns []*tls.Conn) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for key := range o.conns {
		if conn := key.Value(); conn != nil {
			conns = append(conns, conn)
		}
	}
	return conns
}

func (s *Store) closeIfRevoked(t *trust, conn *tls.Conn) {
	revoked := t.check(conn.ConnectionState().VerifiedChains)
	if revoked == nil {
		return
	}
	// Closing the TLS connection would send an alert, which waits for a peer that does not read. An error means that it was closed already.
	if conn.NetConn().Close() == nil && s.o.Revoked != nil {
		s.o.Revoked(conn.RemoteAddr(), revoked)
	}
}
