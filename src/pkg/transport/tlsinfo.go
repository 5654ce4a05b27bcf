package transport

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"

	"go.uber.org/zap"

	"quoin.dev/pkg/tlsfiles"
)

// TLSInfo holds certificate paths and the rules for verifying peers. All fields are optional.
type TLSInfo struct {
	// CertFile and KeyFile are the server's certificate and key. A client also uses them unless it has its own.
	CertFile string
	KeyFile  string
	// ClientCertFile and ClientKeyFile override CertFile and KeyFile for a client.
	ClientCertFile string
	ClientKeyFile  string

	// TrustedCAFile holds the CAs that verify the peer. Empty means the system roots. If it is set, a server requires client
	// certificates.
	TrustedCAFile string
	// ClientCertAuth makes a server require client certificates.
	ClientCertAuth bool
	// CRLFile holds CRLs. Certificates listed in them are rejected.
	CRLFile string
	// InsecureSkipVerify makes a client accept any server certificate.
	InsecureSkipVerify bool
	// SkipClientSANVerify lets clients connect from addresses that are not among their certificate's SANs.
	SkipClientSANVerify bool

	// ServerName is the name that the server's certificate must match. Empty means the dialed host.
	ServerName string

	// HandshakeFailure, if set, is called for each connection that a listener drops because its handshake has failed.
	HandshakeFailure func(*tls.Conn, error)

	// CipherSuites lists the TLS 1.2 suites to offer. Empty means the secure defaults of crypto/tls.
	CipherSuites []uint16
	// MinVersion is the oldest version of TLS. 0: TLS 1.2.
	MinVersion uint16
	// MaxVersion is the newest version of TLS. 0: the newest that crypto/tls has.
	MaxVersion uint16

	// AllowedCN is added to AllowedCNs.
	AllowedCN string
	// AllowedHostname is added to AllowedHostnames.
	AllowedHostname string
	// AllowedCNs, if not empty, requires a client certificate to have one of these common names.
	AllowedCNs []string
	// AllowedHostnames, if not empty, requires a client certificate to match one of these host names or IP addresses.
	AllowedHostnames []string

	// Logger logs failures to reload changed files. It may be nil.
	Logger *zap.Logger

	// EmptyCN makes ClientConfig reject a certificate with a common name, which a server could treat as a user name.
	EmptyCN bool

	// LocalAddr is the source IP address for connections of NewTransport. If it is empty, the system chooses.
	LocalAddr string

	selfCert bool // self-signed by SelfCert
}

// String lists the files for a log.
func (info TLSInfo) String() string {
	return fmt.Sprintf("cert = %s, key = %s, client-cert=%s, client-key=%s, trusted-ca = %s, client-cert-auth = %v, crl-file = %s",
		info.CertFile, info.KeyFile, info.ClientCertFile, info.ClientKeyFile, info.TrustedCAFile, info.ClientCertAuth, info.CRLFile)
}

// Empty reports whether there is no certificate for a server.
func (info TLSInfo) Empty() bool { return info.CertFile == "" && info.KeyFile == "" }

// ServerConfig returns a server configuration. Each handshake uses the current contents of the certificate and CRL files.
func (info TLSInfo) ServerConfig() (*tls.Config, error) {
	store, err := info.openServer()
	if err != nil {
		return nil, err
	}
	return info.serverConfig(store), nil
}

func (info TLSInfo) openServer() (*tlsfiles.Store, error) {
	if info.CertFile == "" || info.KeyFile == "" {
		return nil, fmt.Errorf("transport: a server needs CertFile and KeyFile (cert: %q, key: %q)", info.CertFile, info.KeyFile)
	}
	return info.open(info.CertFile, info.KeyFile)
}

func (info TLSInfo) serverConfig(store *tlsfiles.Store) *tls.Config {
	c := info.base()
	c.NextProtos = []string{"h2", "http/1.1"}
	c.SessionTicketsDisabled = true // a resumed session would skip the client certificate
	c.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return store.Client().GetClientCertificate(nil) }
	c.ClientCAs = store.Client().RootCAs
	names := info.allowedNames()
	if info.TrustedCAFile != "" || info.ClientCertAuth || names.any() {
		c.ClientAuth = tls.RequireAndVerifyClientCert
	}
	c.VerifyConnection = func(state tls.ConnectionState) error {
		if err := store.Client().VerifyConnection(state); err != nil {
			return err
		}
		return names.verify(state)
	}
	return c
}

// ClientConfig returns a client configuration. Each handshake uses the current contents of the certificate and CRL files, but
// the CAs are loaded only once. If no file is set, the configuration trusts the system roots.
func (info TLSInfo) ClientConfig() (*tls.Config, error) {
	cert, key := info.CertFile, info.KeyFile
	if info.ClientCertFile != "" || info.ClientKeyFile != "" {
		cert, key = info.ClientCertFile, info.ClientKeyFile
	}
	store, err := info.open(cert, key)
	if err != nil {
		return nil, err
	}
	if leaf := store.Certificate(); leaf != nil && info.EmptyCN && leaf.Subject.CommonName != "" {
		return nil, fmt.Errorf("transport: the certificate in %s must not have a common name, but has %q", cert, leaf.Subject.CommonName)
	}
	c := info.base()
	c.ServerName = info.ServerName
	c.InsecureSkipVerify = info.InsecureSkipVerify || info.selfCert && info.TrustedCAFile == ""
	c.RootCAs = store.Client().RootCAs
	if store.Certificate() != nil {
		c.GetClientCertificate = func(r *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return store.Client().GetClientCertificate(r)
		}
	}
	if info.CRLFile != "" {
		c.VerifyConnection = func(state tls.ConnectionState) error { return store.Client().VerifyConnection(state) }
	}
	return c, nil
}

// ConfigureCRLVerification makes cfg reject the certificates listed in CRLFile. The check runs after cfg's existing
// VerifyConnection. If the CRLs cannot be read, every connection is rejected.
func (info TLSInfo) ConfigureCRLVerification(cfg *tls.Config) {
	if info.CRLFile == "" {
		return
	}
	former := cfg.VerifyConnection
	store, err := TLSInfo{TrustedCAFile: info.TrustedCAFile, CRLFile: info.CRLFile, Logger: info.Logger}.open("", "")
	cfg.VerifyConnection = func(state tls.ConnectionState) error {
		if former != nil {
			if err := former(state); err != nil {
				return err
			}
		}
		if err != nil {
			return err
		}
		return store.Client().VerifyConnection(state)
	}
}

func (info TLSInfo) open(cert, key string) (*tlsfiles.Store, error) {
	o := tlsfiles.Options{Files: tlsfiles.Files{Cert: cert, Key: key, CA: info.TrustedCAFile, CRL: info.CRLFile}}
	if info.Logger != nil {
		o.Trouble = info.logReloadError
		o.Revoked = func(remote net.Addr, reason error) {
			info.Logger.Warn("closed a connection whose certificate is revoked", zap.Stringer("remote-addr", remote), zap.Error(reason))
		}
	}
	return tlsfiles.Open(o)
}

// logReloadError logs the same messages that the server logs for its own TLS files.
func (info TLSInfo) logReloadError(err error) {
	if damaged := (*tlsfiles.DamagedError)(nil); errors.As(err, &damaged) {
		info.Logger.Warn("failed to parse part of a TLS file; using the rest", zap.Error(err))
		return
	}
	info.Logger.Warn("failed to reload the TLS files; keeping the previous ones", zap.Error(err))
}

func (info TLSInfo) base() *tls.Config {
	return &tls.Config{
		MinVersion:   cmp.Or(info.MinVersion, tls.VersionTLS12),
		MaxVersion:   info.MaxVersion,
		CipherSuites: info.CipherSuites,
	}
}

// names holds the allowed client names. A certificate must match one entry of each non-empty list.
type names struct{ common, hosts []string }

func (info TLSInfo) allowedNames() names {
	with := func(list []string, one string) []string {
		return slices.DeleteFunc(append(slices.Clone(list), one), func(name string) bool { return name == "" })
	}
	return names{with(info.AllowedCNs, info.AllowedCN), with(info.AllowedHostnames, info.AllowedHostname)}
}

func (n names) any() bool { return len(n.common)+len(n.hosts) > 0 }

func (n names) verify(state tls.ConnectionState) error {
	if !n.any() {
		return nil
	}
	if len(state.VerifiedChains) == 0 {
		return errors.New("transport: the client presented no trusted certificate")
	}
	leaf := state.VerifiedChains[0][0]
	if len(n.common) > 0 && !slices.Contains(n.common, leaf.Subject.CommonName) {
		return fmt.Errorf("transport: the common name %q is not among the allowed names %q", leaf.Subject.CommonName, n.common)
	}
	if len(n.hosts) > 0 && !slices.ContainsFunc(n.hosts, func(host string) bool { return leaf.VerifyHostname(host) == nil }) {
		return fmt.Errorf("transport: the certificate is not valid for any of the allowed hostnames %q", n.hosts)
	}
	return nil
}
