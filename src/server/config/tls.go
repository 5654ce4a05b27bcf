package config

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// maxSelfSignedYears keeps the expiry date within the range that X.509 can encode.
const maxSelfSignedYears = 1000

// TLSFiles holds the certificates of one port and its client authentication rules.
type TLSFiles struct {
	CertFile, KeyFile             string
	ClientCertFile, ClientKeyFile string // for outgoing connections; empty: CertFile and KeyFile
	TrustedCAFile                 string
	CRLFile                       string
	AllowedCNs                    []string
	AllowedHostnames              []string
	ClientCertAuth                bool
	SkipClientSANVerify           bool
	Auto                          bool

	// The remaining fields have no flags; embedding programs set them. The first three apply to outgoing connections.
	ServerName             string // the name that a certificate must be valid for; empty: the dialed host
	InsecureSkipVerify     bool
	LocalAddr              string   // the source IP address
	MinVersion, MaxVersion uint16   // if set, narrow the versions of Security
	CipherSuites           []uint16 // if set, replace those of Security
}

// Empty tells whether no certificate is configured.
func (f TLSFiles) Empty() bool { return f.CertFile == "" && f.KeyFile == "" }

func (f TLSFiles) selfSigned() bool { return f.Auto && f.Empty() }

func (f TLSFiles) check(certFlag, keyFlag string) error {
	if (f.CertFile == "") != (f.KeyFile == "") {
		return fmt.Errorf("--%s and --%s must both be given [key: %s, cert: %s]", keyFlag, certFlag, f.KeyFile, f.CertFile)
	}
	if (f.ClientCertFile == "") != (f.ClientKeyFile == "") {
		return fmt.Errorf("client certificate and key must both be given [key: %s, cert: %s]", f.ClientKeyFile, f.ClientCertFile)
	}
	return nil
}

func (s Security) validate() error {
	if _, err := s.TLSBase(); err != nil {
		return err
	}
	for name, f := range map[string]TLSFiles{"ClientTLSInfo": s.ClientTLS, "PeerTLSInfo": s.PeerTLS} {
		if _, err := s.PortTLSBase(f); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	if (s.ClientTLS.selfSigned() || s.PeerTLS.selfSigned()) && s.SelfSignedCertValidity == 0 {
		return fmt.Errorf("--self-signed-cert-validity must be between 1 and %d years (set to %d)", maxSelfSignedYears, s.SelfSignedCertValidity)
	}
	if err := s.ClientTLS.check("cert-file", "key-file"); err != nil {
		return err
	}
	return s.PeerTLS.check("peer-cert-file", "peer-key-file")
}

// validateTLSNeeded requires a certificate for every listen URL with a TLS scheme.
func (c *Config) validateTLSNeeded() error {
	for _, p := range []struct {
		urls  []url.URL
		tls   TLSFiles
		flags string
		what  string
	}{
		{c.ListenClientURLs, c.Security.ClientTLS, "--cert-file, --key-file", "client url"},
		{c.ListenClientHTTPURLs, c.Security.ClientTLS, "--cert-file, --key-file", "client url"},
		{c.ListenPeerURLs, c.Security.PeerTLS, "--peer-cert-file, --peer-key-file", "peer url"},
	} {
		for _, u := range p.urls {
			if secure(u) && p.tls.Empty() && !p.tls.Auto {
				return fmt.Errorf("TLS key/cert (%s) must be provided for %s %s with HTTPS scheme", p.flags, p.what, u.String())
			}
		}
	}
	if client := c.Security.ClientTLS; slices.ContainsFunc(c.ListenMetricsURLs, secure) && client.Empty() && !client.Auto {
		return errors.New("client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url") // etcd's message
	}
	return nil
}

func secure(u url.URL) bool { return u.Scheme == "https" || u.Scheme == "unixs" }

// TLSBase returns a tls.Config with the configured versions and cipher suites.
func (s Security) TLSBase() (*tls.Config, error) {
	low, err := tlsVersion(s.TLSMinVersion)
	if err != nil {
		return nil, err
	}
	high, err := tlsVersion(s.TLSMaxVersion)
	if err != nil {
		return nil, err
	}
	if high != 0 && low > high {
		return nil, fmt.Errorf("min version (%s) is greater than max version (%s)", s.TLSMinVersion, s.TLSMaxVersion)
	}
	base := &tls.Config{MinVersion: max(low, tls.VersionTLS12), MaxVersion: high}
	return base, parseCipherSuites(s.CipherSuites).restrict(base)
}

// PortTLSBase is TLSBase for the port with the settings f.
func (s Security) PortTLSBase(f TLSFiles) (*tls.Config, error) {
	if len(f.CipherSuites) > 0 {
		s.CipherSuites = nil
		for _, id := range f.CipherSuites {
			s.CipherSuites = append(s.CipherSuites, tls.CipherSuiteName(id))
		}
	}
	base, err := s.TLSBase()
	if err != nil {
		return nil, err
	}
	base.MinVersion = max(base.MinVersion, f.MinVersion)
	if f.MaxVersion != 0 && (base.MaxVersion == 0 || f.MaxVersion < base.MaxVersion) {
		base.MaxVersion = f.MaxVersion
	}
	if base.MaxVersion != 0 && base.MinVersion > base.MaxVersion {
		return nil, fmt.Errorf("min version (%s) is greater than max version (%s)", tls.VersionName(base.MinVersion), tls.VersionName(base.MaxVersion))
	}
	return base, nil
}

// versionName reduces any spelling of a TLS version to its digits: TLS1.2, TLSv1.2, tls_1_2, VersionTLS12, 1.2.
var versionName = strings.NewReplacer("VERSION", "", "TLS", "", "V", "", ".", "", "_", "", "-", "", " ", "")

func tlsVersion(s string) (uint16, error) {
	name := strings.ToUpper(strings.Trim(s, ", \t\r\n"))
	if name == "" {
		return 0, nil
	}
	switch versionName.Replace(name) {
	case "12":
		return tls.VersionTLS12, nil
	case "13":
		return tls.VersionTLS13, nil
	}
	return 0, fmt.Errorf("unexpected TLS version %q (must be one of: TLS1.2, TLS1.3)", s)
}
