package grpcproxy

import (
	"context"
	"crypto/tls"
	"fmt"
	"io/fs"
	"math"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/pkg/clusterurl"
	"quoin.dev/pkg/tlsfiles"
	"quoin.dev/pkg/tlsutil"
	"quoin.dev/pkg/transport"

	"quoin.dev/server/port/oneport"
	"quoin.dev/server/rpc/overload"
)

// port is a listening port of the proxy.
type port struct {
	*oneport.Port
	http   *http.Server // nil until it is served
	secure bool
}

func (p *port) close() { _ = p.Close() }

// listen opens a port, with TLS unless secure is nil. limit bounds its connections.
func listen(network, address string, secure *tlsfiles.Store, limit func(net.Listener) net.Listener, o oneport.Options) (*port, error) {
	if info, err := os.Lstat(address); network == "unix" && err == nil && info.Mode().Type() == fs.ModeSocket {
		_ = os.Remove(address) // a killed proxy left it behind; if it stays, Listen reports that
	}
	l, err := (&net.ListenConfig{}).Listen(context.Background(), network, address)
	if err != nil {
		return nil, err
	}
	o.MaxUndecided = math.MaxInt // limit bounds all connections
	admission := oneport.GateOptions{Endpoint: "client", MaxWaiting: math.MaxInt, Logger: o.Logger}
	if secure != nil {
		admission.TLS, admission.Tracker = secure.Server(), secure
	}
	return &port{Port: oneport.New(oneport.NewGate(limit(l), admission), o), secure: secure != nil}, nil
}

// listenURL opens the port of --metrics-addr. Like etcd's proxy, it serves plain HTTP for any scheme that it does not know.
func listenURL(text string, secure *tlsfiles.Store, guard *overload.Guard, log *zap.Logger) (*port, error) {
	full := text
	if !strings.Contains(text, "//") {
		full = "//" + text
	}
	u, err := url.Parse(clusterurl.Unbracket(full))
	if err != nil {
		u = new(url.URL)
	}
	network, address := "tcp", u.Host
	switch u.Scheme {
	case "unix", "unixs":
		network, address = "unix", u.Host+u.Path
	case "", "http", "https":
	default:
		log.Warn("unknown scheme in --metrics-addr; serving plain HTTP", zap.String("scheme", u.Scheme))
	}
	switch {
	case address == "":
		return nil, fmt.Errorf("--metrics-addr=%s: expected http://host:port, https://host:port or unix://path", text)
	case u.Scheme != "https" && u.Scheme != "unixs":
		secure = nil
	case secure == nil:
		return nil, fmt.Errorf("--metrics-addr=%s requires --cert-file and --key-file, or --auto-tls", text)
	}
	p, err := listen(network, address, secure, guard.LimitMetrics, oneport.Options{NoGRPC: true, Logger: log})
	if err != nil {
		return nil, fmt.Errorf("--metrics-addr: %w", err)
	}
	return p, nil
}

// openTLS loads the TLS files of the ports. It returns nil if they have no certificate.
func openTLS(o TLSOptions, address string, log *zap.Logger) (*tlsfiles.Store, error) {
	if o.Auto && o.Cert != "" {
		log.Warn("ignoring client auto TLS since certs given")
	}
	if !o.enabled() {
		return nil, nil
	}
	base, err := o.base(log)
	if err != nil {
		return nil, err
	}
	if o.Cert == "" {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		own, err := transport.SelfCert(log, filepath.Join(o.DataDir, "fixtures", "proxy"), hostsFor(host), o.SelfSignedYears)
		if err != nil {
			return nil, err
		}
		o.Cert, o.Key = own.CertFile, own.KeyFile
	}
	if o.CA != "" {
		base.ClientAuth = tls.RequireAndVerifyClientCert
		log.Warn("client certificates allow connections to the proxy but do not authenticate users",
			zap.String("why", "the proxy cannot forward a client's certificate to the cluster"),
			zap.String("instead", "if authentication is enabled, clients must log in with a username and password"))
	}
	return tlsfiles.Open(tlsfiles.Options{
		Files: tlsfiles.Files{Cert: o.Cert, Key: o.Key, CA: o.CA, CRL: o.CRL},
		Base:  base,
		Trouble: func(err error) {
			log.Warn("failed to reload the TLS files; keeping the previous ones", zap.String("use", "client port"), zap.Error(err))
		},
		Revoked: func(remote net.Addr, reason error) {
			log.Warn("closed a connection whose certificate is revoked", zap.Stringer("remote-addr", remote), zap.Error(reason))
		},
	})
}

// hostsFor returns the names for a port's self-signed certificate.
func hostsFor(host string) []string {
	if ip := net.ParseIP(host); host == "" || ip != nil && (ip.IsUnspecified() || ip.IsLoopback()) {
		return []string{"localhost", "127.0.0.1", "::1"}
	}
	return []string{host}
}

// base returns a config with the configured TLS versions and cipher suites. Like a member, it omits insecure suites.
func (o TLSOptions) base(log *zap.Logger) (*tls.Config, error) {
	base := &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	var err error
	if base.MinVersion, err = tlsutil.GetTLSVersion(o.Min); err != nil {
		return nil, fmt.Errorf("--tls-min-version: %w", err)
	}
	base.MinVersion = max(base.MinVersion, tls.VersionTLS12)
	if base.MaxVersion, err = tlsutil.GetTLSVersion(o.Max); err != nil {
		return nil, fmt.Errorf("--tls-max-version: %w", err)
	}
	if base.MaxVersion != 0 && base.MaxVersion < base.MinVersion {
		return nil, fmt.Errorf("--tls-max-version=%s is below --tls-min-version=%s", o.Max, o.Min)
	}
	var insecure []string
	for _, name := range o.CipherSuites {
		id, known := tlsutil.GetCipherSuite(name)
		switch {
		case !known:
			return nil, fmt.Errorf("--listen-cipher-suites: unexpected TLS cipher suite %q", name)
		case slices.ContainsFunc(tls.InsecureCipherSuites(), func(s *tls.CipherSuite) bool { return s.ID == id }):
			insecure = append(insecure, name)
		default:
			base.CipherSuites = append(base.CipherSuites, id)
		}
	}
	if len(insecure) > 0 && len(base.CipherSuites) == 0 {
		return nil, fmt.Errorf("--listen-cipher-suites: all listed suites are insecure: %s", strings.Join(insecure, ", "))
	}
	if len(insecure) > 0 {
		log.Warn("ignoring insecure suites in --listen-cipher-suites", zap.Strings("insecure", insecure))
	}
	return base, nil
}
