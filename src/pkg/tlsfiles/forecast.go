package tlsfiles

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"syscall"
	"time"
)

// This file predicts what the current files mean for later handshakes.

// Untrusted is a certificate that was accepted when its connections were opened, and that the current CAs do not verify.
type Untrusted struct {
	Certificate *x509.Certificate
	// Remotes has the address of each open connection.
	Remotes []net.Addr
}

// UntrustedClients returns the certificates of the open, tracked connections that the current CA file would refuse, in no order.
//
// It omits certificates that have expired. A client that renews its certificate on time keeps its connections, so the one that it
// has presented says nothing about the next.
func (s *Store) UntrustedClients(now time.Time) (all []*Untrusted) {
	t := s.currentTrust()
	verdicts := map[string]*Untrusted{} // by DER certificate; nil if it is trusted
	for _, conn := range s.open.all() {
		state := conn.ConnectionState()
		if len(state.VerifiedChains) == 0 || now.After(state.PeerCertificates[0].NotAfter) || isClosed(conn) {
			continue
		}
		leaf := state.PeerCertificates[0]
		verdict, known := verdicts[string(leaf.Raw)]
		if !known && !t.stillVerifies(state, now) {
			verdict = &Untrusted{Certificate: leaf}
			all = append(all, verdict)
		}
		verdicts[string(leaf.Raw)] = verdict
		if verdict != nil {
			verdict.Remotes = append(verdict.Remotes, conn.RemoteAddr())
		}
	}
	return all
}

// stillVerifies reports whether a client's chain leads to one of the CAs. It checks signatures only if the CA of the handshake is
// no longer among them, since there may be thousands of clients.
func (t *trust) stillVerifies(state tls.ConnectionState, now time.Time) bool {
	for _, chain := range state.VerifiedChains {
		if root := chain[len(chain)-1]; slices.ContainsFunc(t.authorities, root.Equal) && now.Before(root.NotAfter) {
			return true
		}
	}
	intermediates := x509.NewCertPool()
	for _, cert := range state.PeerCertificates[1:] {
		intermediates.AddCert(cert)
	}
	_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{
		Roots: t.pool, Intermediates: intermediates, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	return err == nil
}

// isClosed reports whether the socket below conn has been closed. A tracked connection stays listed until it is garbage collected.
func isClosed(conn net.Conn) bool {
	for {
		switch c := conn.(type) {
		case syscall.Conn:
			raw, err := c.SyscallConn()
			return err != nil || raw.Control(func(uintptr) {}) != nil
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		default:
			return false
		}
	}
}

// FirstToExpire returns the certificate that ends the validity of this side's chain, and its file. That is the leaf, an intermediate
// CA, or the CA that signs the chain if the CA file has it. Other CAs in that file do not count. Without a certificate it returns nil.
func (s *Store) FirstToExpire(now time.Time) (cert *x509.Certificate, file string) {
	leaf, t := s.Certificate(), s.currentTrust()
	if leaf == nil || t.pool == nil {
		return leaf, s.o.Cert
	}
	chains, err := leaf.Verify(x509.VerifyOptions{
		Roots: t.pool, Intermediates: s.Intermediates(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	if err != nil { // the other side may trust other CAs than this one
		return leaf, s.o.Cert
	}
	byExpiry := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	var ends []*x509.Certificate
	for _, chain := range chains {
		ends = append(ends, slices.MinFunc(chain, byExpiry))
	}
	cert = slices.MaxFunc(ends, byExpiry)
	if !cert.Equal(leaf) && slices.ContainsFunc(t.authorities, cert.Equal) {
		return cert, s.o.CA
	}
	return cert, s.o.Cert
}
