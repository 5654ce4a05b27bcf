// Package certs manages a member's TLS certificates.
//
// It loads configured certificates, generates self-signed ones, verifies those of clients and peers, and tracks expiry.
package certs

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"quoin.dev/pkg/tlsfiles"

	"quoin.dev/server/config"
	"quoin.dev/storage/layout"
)

// Certs are the TLS settings of one member. They are reloaded when their files change.
type Certs struct {
	log          *zap.Logger
	security     config.Security
	client, peer *portTLS        // nil: no certificate, no TLS
	dialer       *tlsfiles.Store // for outgoing peer connections
	own          []*selfSigned   // certificates that this member generated
}

// portTLS holds the TLS files of either the client ports or the peer ports.
type portTLS struct {
	files  config.TLSFiles
	store  *tlsfiles.Store
	serves bool // one of the listen URLs uses TLS
}

// Open loads the TLS files of a validated configuration, and generates self-signed certificates if it enables auto TLS.
func Open(cfg *config.Config, logger *zap.Logger) (*Certs, error) {
	c := &Certs{log: logger, security: cfg.Security}
	s := cfg.Security
	if err := c.open(cfg, &c.peer, "peer", s.PeerTLS, cfg.ListenPeerURLs, cfg.Cluster.InitialAdvertisePeerURLs); err != nil {
		return nil, fmt.Errorf("peer TLS: %w", err)
	}
	clientURLs := slices.Concat(cfg.ListenClientURLs, cfg.ListenClientHTTPURLs, cfg.ListenMetricsURLs)
	err := c.open(cfg, &c.client, "client", s.ClientTLS, clientURLs, cfg.Cluster.AdvertiseClientURLs)
	if err != nil && !c.unused(clientURLs, err) {
		return nil, fmt.Errorf("client TLS: %w", err)
	}
	if err := c.openDialer(s, discoveryDomain(cfg)); err != nil {
		return nil, fmt.Errorf("TLS for outgoing peer connections: %w", err)
	}
	for _, w := range s.CipherWarnings() {
		c.log.Warn(w.Message, w.LogFields()...)
	}
	return c, nil
}

// unused reports whether none of the URLs needs the files that failed to load with err. If so, it logs err.
func (c *Certs) unused(urls []url.URL, err error) bool {
	if slices.ContainsFunc(urls, usesTLS) {
		return false
	}
	c.log.Warn("ignoring unusable TLS files because no URL uses TLS", zap.Error(err))
	return true
}

func usesTLS(u url.URL) bool { return u.Scheme == "https" || u.Scheme == "unixs" }

// open loads the certificates of the named port. listen and advertised are the port's URLs.
func (c *Certs) open(cfg *config.Config, to **portTLS, name string, f config.TLSFiles, listen, advertised []url.URL) error {
	if f.Auto && !f.Empty() {
		c.log.Warn("ignoring " + name + " auto TLS since certs given")
	}
	if f.Auto && f.Empty() {
		if name == "peer" {
			c.warnUnsigned(f)
		}
		years := cfg.Security.SelfSignedCertValidity
		own := newSelfSigned(filepath.Join(cfg.DataDir, layout.Fixtures, name), slices.Concat(listen, advertised), years, c.log)
		if err := own.ensure(); err != nil {
			return err
		}
		c.own = append(c.own, own)
		f.CertFile, f.KeyFile = own.cert(), own.key()
	}
	c.warnIneffective(name, f, listen)
	if f.Empty() {
		return nil
	}
	o, err := portOptions(cfg.Security, name, f)
	if err != nil {
		return err
	}
	if domain := discoveryDomain(cfg); name == "peer" && domain != "" {
		o.Base.VerifyConnection = requireDomain(domain, o.Base.VerifyConnection)
	}
	o.Trouble, o.Revoked = c.reloadErrorLogger(name+" port"), c.revocationLogger(name+" port")
	store, err := tlsfiles.Open(o)
	if err != nil {
		return err
	}
	c.log.Info("starting with "+name+" TLS", zap.String("tls-info", info(f)), zap.Strings("cipher-suites", cfg.Security.CipherSuites))
	c.warnReadable(f.KeyFile)
	c.warnSuites(f, o.Base.CipherSuites, store.Certificate())
	*to = &portTLS{files: f, store: store, serves: slices.ContainsFunc(listen, usesTLS)}
	return nil
}

// openDialer loads the client certificate and the CAs for outgoing peer connections. If domain is set, peer certificates must be
// valid for it instead of for the dialed host.
func (c *Certs) openDialer(s config.Security, domain string) error {
	f := s.PeerTLS
	made := c.peer != nil && f.Empty()
	if made {
		f.CertFile, f.KeyFile = c.peer.files.CertFile, c.peer.files.KeyFile
	}
	o, err := dialerOptions(s, f)
	if err != nil {
		return err
	}
	// No CA signs auto TLS certificates. As in etcd, they protect only against passive eavesdropping.
	o.Base.InsecureSkipVerify = f.InsecureSkipVerify || made && f.TrustedCAFile == ""
	o.Base.ServerName = cmp.Or(domain, f.ServerName)
	if c.peer != nil && domain != "" && !o.Base.InsecureSkipVerify {
		c.logDomain(domain, c.peer.store.Certificate())
	}
	const use = "outgoing peer connections"
	o.Trouble, o.Revoked = c.reloadErrorLogger(use), c.revocationLogger(use)
	if f.ClientKeyFile != "" {
		c.warnReadable(f.ClientKeyFile)
	}
	c.dialer, err = tlsfiles.Open(o)
	return err
}

// Check loads the TLS files of a validated configuration without generating any. It returns one error for each port.
func Check(s config.Security) (client, peer error) {
	attempt := func(o tlsfiles.Options, err error) error {
		if err == nil {
			_, err = tlsfiles.Open(o)
		}
		return err
	}
	if !s.ClientTLS.Empty() {
		client = attempt(portOptions(s, "client", s.ClientTLS))
	}
	if !s.PeerTLS.Empty() {
		peer = attempt(portOptions(s, "peer", s.PeerTLS))
	}
	if peer == nil {
		peer = attempt(dialerOptions(s, s.PeerTLS))
	}
	return client, peer
}

// portOptions returns the server-side TLS options for a port with the files f.
func portOptions(s config.Security, name string, f config.TLSFiles) (tlsfiles.Options, error) {
	base, err := s.PortTLSBase(f)
	if err != nil {
		return tlsfiles.Options{}, err
	}
	base.NextProtos = []string{"http/1.1"}
	if name == "client" {
		base.NextProtos = []string{"h2", "http/1.1"}
	}
	if f.TrustedCAFile != "" || f.ClientCertAuth || len(f.AllowedCNs) > 0 || len(f.AllowedHostnames) > 0 {
		base.ClientAuth = tls.RequireAndVerifyClientCert
	}
	base.VerifyConnection = func(state tls.ConnectionState) error {
		if err := namesAllowed(f)(state); err != nil {
			return fmt.Errorf("client certificate authentication failed: %w", err) // same prefix as in etcd
		}
		return nil
	}
	o := tlsfiles.Options{
		Files: tlsfiles.Files{Cert: f.CertFile, Key: f.KeyFile, CA: f.TrustedCAFile, CRL: f.CRLFile},
		Base:  base,
	}
	if name == "peer" && !f.SkipClientSANVerify {
		o.VerifyAddress = addressCheck{net.DefaultResolver}.verify
	}
	return o, nil
}

// dialerOptions returns the TLS options for outgoing peer connections. The allowed names of the peer port apply here too.
// Otherwise anyone with a certificate from the same CA could impersonate a member.
func dialerOptions(s config.Security, f config.TLSFiles) (tlsfiles.Options, error) {
	base, err := s.PortTLSBase(f)
	if err != nil {
		return tlsfiles.Options{}, err
	}
	base.VerifyConnection = namesAllowed(f)
	o := tlsfiles.Options{
		Files: tlsfiles.Files{Cert: f.ClientCertFile, Key: f.ClientKeyFile, CA: f.TrustedCAFile, CRL: f.CRLFile},
		Base:  base,
	}
	if o.Cert == "" {
		o.Cert, o.Key = f.CertFile, f.KeyFile
	}
	return o, nil
}

// reloadErrorLogger returns a callback that logs failures to reload TLS files. use says what the files are for.
func (c *Certs) reloadErrorLogger(use string) func(error) {
	return func(err error) {
		if damaged := (*tlsfiles.DamagedError)(nil); errors.As(err, &damaged) {
			c.log.Warn("failed to parse part of a TLS file; using the rest", zap.String("use", use), zap.Error(err))
			return
		}
		c.log.Warn("failed to reload the TLS files; keeping the previous ones", zap.String("use", use), zap.Error(err))
	}
}

// Client returns the TLS configuration of the client ports, or nil if they have no certificate.
func (c *Certs) Client() *tls.Config { return c.client.settings() }

// Peer returns the TLS configuration of the peer port, or nil if it has no certificate.
func (c *Certs) Peer() *tls.Config { return c.peer.settings() }

func (s *portTLS) settings() *tls.Config {
	if s == nil {
		return nil
	}
	return s.store.Server()
}

// Dialer returns the TLS configuration for the next outgoing peer connection.
func (c *Certs) Dialer() *tls.Config { return c.dialer.Client() }

// Expiry is the expiry time of a certificate, CA or CRL that one or more ports use.
type Expiry struct {
	tlsfiles.Expiry
	Use string // client or peer
}

// Expiries lists all expiry times without duplicates. The peer port and the peer dialer may share a file.
func (c *Certs) Expiries() []Expiry {
	var all []Expiry
	add := func(use string, store *tlsfiles.Store) {
		for _, e := range store.Expiries() {
			if next := (Expiry{e, use}); !slices.Contains(all, next) {
				all = append(all, next)
			}
		}
	}
	if c.client != nil {
		add("client", c.client.store)
	}
	if c.peer != nil {
		add("peer", c.peer.store)
	}
	add("peer", c.dialer)
	return all
}
