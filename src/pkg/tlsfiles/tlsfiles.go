// Package tlsfiles builds TLS configurations from files and reloads the files when they change.
//
// Every new connection checks the files first, so no restart or signal is needed. If a file is unusable, such as a key that
// does not match the certificate yet, the error is reported and the previous contents stay in effect.
package tlsfiles

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"
	"weak"
)

// Files holds the paths of the PEM or DER files for one side of a connection. Each may be empty.
type Files struct {
	// Cert is the chain that this side presents, and Key the private key of one of its certificates. They may be the same file.
	Cert, Key string
	// CA holds the CA certificates that verify the peer. Empty means the system roots.
	CA string
	// CRL holds the CRLs that the peer's certificates are checked against.
	CRL string
}

// Options configure a Store. All fields are optional.
type Options struct {
	Files
	// Base holds the settings that do not come from files. Its VerifyConnection runs after the chain and CRL checks have passed.
	Base *tls.Config
	// VerifyAddress, if set, checks the remote address of a verified client. ctx is canceled when the handshake ends.
	VerifyAddress func(ctx context.Context, from net.Addr, state tls.ConnectionState) error
	// Trouble is called once for each change of the files that cannot be loaded. It gets a *DamagedError if blocks were skipped.
	Trouble func(error)
	// Revoked is called for each tracked connection that was closed because of a CRL.
	Revoked func(remote net.Addr, reason error)
}

// Store holds the most recently loaded contents of the files. It is safe for concurrent use.
type Store struct {
	o     Options
	leaf  *reloader[*tls.Certificate] // nil: none
	trust *reloader[*trust]
	open  openConns
}

// Open loads the files. It fails if any of them is unusable.
func Open(o Options) (*Store, error) {
	if (o.Cert == "") != (o.Key == "") {
		return nil, fmt.Errorf("tlsfiles: a certificate and its key must be set together (certificate: %q, key: %q)", o.Cert, o.Key)
	}
	if o.Base == nil {
		o.Base = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if o.Trouble == nil {
		o.Trouble = func(error) {}
	}
	s := &Store{o: o}
	s.open.conns = map[weak.Pointer[tls.Conn]]struct{}{}
	if o.Cert != "" {
		s.leaf = newReloader([]string{o.Cert, o.Key}, parsePair, o.Trouble)
		if err := s.leaf.load(); err != nil {
			return nil, err
		}
	}
	s.trust = newReloader([]string{o.CA, o.CRL}, parseTrust, o.Trouble)
	return s, s.trust.load()
}

// Server returns a listener configuration that checks the files for changes on each handshake. Session tickets are disabled,
// because a client that resumes a session would not present its certificate again.
func (s *Store) Server() *tls.Config {
	c := s.o.Base.Clone()
	c.SessionTicketsDisabled = true
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if s.leaf == nil {
			return nil, errors.New("tlsfiles: no certificate is configured")
		}
		trust := s.currentTrust()
		c := s.o.Base.Clone()
		c.SessionTicketsDisabled = true
		c.Certificates = []tls.Certificate{*s.leaf.get()}
		c.ClientCAs = trust.pool
		c.VerifyConnection = func(state tls.ConnectionState) error {
			if err := s.verify(trust, state); err != nil {
				return err
			}
			if s.o.VerifyAddress != nil && len(state.VerifiedChains) > 0 {
				return s.o.VerifyAddress(hello.Context(), hello.Conn.RemoteAddr(), state)
			}
			return nil
		}
		return c, nil
	}
	return c
}

// Client returns a configuration for one new connection, based on the current files. The caller sets ServerName.
func (s *Store) Client() *tls.Config {
	c := s.o.Base.Clone()
	if s.leaf != nil {
		leaf := s.leaf.get()
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return leaf, nil }
	}
	trust := s.currentTrust()
	c.RootCAs = trust.pool
	c.VerifyConnection = func(state tls.ConnectionState) error { return s.verify(trust, state) }
	return c
}

// Certificate returns the certificate that this side currently presents, or nil if there is none.
func (s *Store) Certificate() *x509.Certificate {
	if s.leaf == nil {
		return nil
	}
	return s.leaf.get().Leaf
}

// Intermediates returns the CA certificates that follow the leaf in this side's chain.
func (s *Store) Intermediates() *x509.CertPool {
	pool := x509.NewCertPool()
	if s.leaf == nil {
		return pool
	}
	for _, der := range s.leaf.get().Certificate[1:] {
		if cert, err := x509.ParseCertificate(der); err == nil { // other readers also skip unparsable certificates
			pool.AddCert(cert)
		}
	}
	return pool
}

func (s *Store) verify(t *trust, state tls.ConnectionState) error {
	if err := t.check(state.VerifiedChains); err != nil {
		return err
	}
	if s.o.Base.VerifyConnection != nil {
		return s.o.Base.VerifyConnection(state)
	}
	return nil
}

// Values of Expiry.Kind.
const (
	KindCertificate    = "certificate"
	KindAuthority      = "authority"
	KindRevocationList = "revocation-list"
)

// Expiry is the time at which a certificate expires or the next update of a CRL is due.
type Expiry struct {
	File    string
	Kind    string // one of the constants above
	Subject string // of the certificate, or the issuer of the list
	At      time.Time
}

// Expiries returns the expiry times of the loaded certificate, CAs and CRLs, in file order.
func (s *Store) Expiries() []Expiry {
	var all []Expiry
	if s.leaf != nil {
		leaf := s.leaf.get().Leaf
		all = append(all, Expiry{s.o.Cert, KindCertificate, leaf.Subject.String(), leaf.NotAfter})
	}
	trust := s.currentTrust()
	for _, ca := range trust.authorities {
		all = append(all, Expiry{s.o.CA, KindAuthority, ca.Subject.String(), ca.NotAfter})
	}
	for _, list := range trust.lists {
		if !list.NextUpdate.IsZero() {
			all = append(all, Expiry{s.o.CRL, KindRevocationList, list.Issuer.String(), list.NextUpdate})
		}
	}
	return all
}
