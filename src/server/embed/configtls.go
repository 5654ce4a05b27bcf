package embed

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"

	"quoin.dev/pkg/transport"

	"quoin.dev/server/config"
	"quoin.dev/storage/layout"
)

// writeTLS copies the TLS settings of both ports into c. It fails if a field asks for something unsupported.
func (cfg *Config) writeTLS(c *config.Config) error {
	peer := cfg.tlsFiles("peer", cfg.PeerTLSInfo, cfg.PeerAutoTLS)
	_, badAddr := netip.ParseAddr(peer.LocalAddr)
	switch {
	case cfg.ClientTLSInfo.HandshakeFailure != nil || cfg.PeerTLSInfo.HandshakeFailure != nil:
		return errors.New("embed: HandshakeFailure of ClientTLSInfo and PeerTLSInfo is not supported; failed handshakes are logged instead")
	case cfg.PeerTLSInfo.EmptyCN:
		return errors.New("embed: PeerTLSInfo.EmptyCN is not supported; unset it, since peers never treat a CN as a user name")
	case peer.InsecureSkipVerify && len(peer.AllowedCNs)+len(peer.AllowedHostnames) > 0:
		return errors.New("embed: the allowed names of PeerTLSInfo need verified certificates; set ServerName instead of InsecureSkipVerify")
	case peer.LocalAddr != "" && badAddr != nil:
		return fmt.Errorf("embed: PeerTLSInfo.LocalAddr must be an IP address: %w", badAddr)
	}
	c.Security.ClientTLS, c.Security.PeerTLS = cfg.tlsFiles("client", cfg.ClientTLSInfo, cfg.ClientAutoTLS), peer
	// Without a common list, a port that has no cipher suites of its own uses those of the other.
	for _, suites := range [][]uint16{cfg.ClientTLSInfo.CipherSuites, peer.CipherSuites} {
		if len(c.Security.CipherSuites) > 0 {
			break
		}
		for _, id := range suites {
			c.Security.CipherSuites = append(c.Security.CipherSuites, tls.CipherSuiteName(id))
		}
	}
	return nil
}

func (cfg *Config) tlsFiles(port string, info transport.TLSInfo, auto bool) config.TLSFiles {
	f := config.TLSFiles{
		CertFile: info.CertFile, KeyFile: info.KeyFile,
		ClientCertFile: info.ClientCertFile, ClientKeyFile: info.ClientKeyFile,
		TrustedCAFile: info.TrustedCAFile, CRLFile: info.CRLFile,
		AllowedCNs: withOne(info.AllowedCNs, info.AllowedCN), AllowedHostnames: withOne(info.AllowedHostnames, info.AllowedHostname),
		ClientCertAuth: info.ClientCertAuth, SkipClientSANVerify: info.SkipClientSANVerify,
		ServerName: info.ServerName, InsecureSkipVerify: info.InsecureSkipVerify, LocalAddr: info.LocalAddr,
		MinVersion: info.MinVersion, MaxVersion: info.MaxVersion, CipherSuites: slices.Clone(info.CipherSuites),
		Auto: auto,
	}
	if auto && f.CertFile == filepath.Join(cfg.selfCertDir(port), "cert.pem") {
		// ClientSelfCert or PeerSelfCert filled in the paths of the generated files. Clear them, because peers accept self-signed
		// certificates only if no files are configured.
		f.CertFile, f.KeyFile, f.ClientCertFile, f.ClientKeyFile = "", "", "", ""
	}
	return f
}

func withOne(names []string, one string) []string {
	if one == "" || slices.Contains(names, one) {
		return slices.Clone(names)
	}
	return append(slices.Clone(names), one)
}

func tlsInfo(f config.TLSFiles) transport.TLSInfo {
	return transport.TLSInfo{
		CertFile: f.CertFile, KeyFile: f.KeyFile,
		ClientCertFile: f.ClientCertFile, ClientKeyFile: f.ClientKeyFile,
		TrustedCAFile: f.TrustedCAFile, CRLFile: f.CRLFile,
		AllowedCNs: slices.Clone(f.AllowedCNs), AllowedHostnames: slices.Clone(f.AllowedHostnames),
		ClientCertAuth: f.ClientCertAuth, SkipClientSANVerify: f.SkipClientSANVerify,
		ServerName: f.ServerName, InsecureSkipVerify: f.InsecureSkipVerify, LocalAddr: f.LocalAddr,
		MinVersion: f.MinVersion, MaxVersion: f.MaxVersion, CipherSuites: slices.Clone(f.CipherSuites),
	}
}

// ClientSelfCert generates the certificate for ClientAutoTLS unless one exists. It sets ClientTLSInfo, which callers can use to
// create clients. StartEtcd does this automatically for Etcd.Config.
func (cfg *Config) ClientSelfCert() (err error) {
	return cfg.selfCert("client", cfg.ClientAutoTLS, &cfg.ClientTLSInfo, slices.Concat(cfg.ListenClientUrls, cfg.AdvertiseClientUrls))
}

// PeerSelfCert does the same for PeerAutoTLS and PeerTLSInfo.
func (cfg *Config) PeerSelfCert() (err error) {
	return cfg.selfCert("peer", cfg.PeerAutoTLS, &cfg.PeerTLSInfo, slices.Concat(cfg.ListenPeerUrls, cfg.AdvertisePeerUrls))
}

func (cfg *Config) selfCert(port string, auto bool, info *transport.TLSInfo, urls []url.URL) error {
	if !auto || !info.Empty() {
		return nil
	}
	hosts := make([]string, len(urls))
	for i := range urls {
		hosts[i] = urls[i].Host
	}
	made, err := transport.SelfCert(cfg.logger, cfg.selfCertDir(port), hosts, cfg.SelfSignedCertValidity)
	if err == nil {
		made.MinVersion, made.MaxVersion, made.CipherSuites, made.LocalAddr = info.MinVersion, info.MaxVersion, info.CipherSuites, info.LocalAddr
		*info = made
	}
	return err
}

// selfCertDir returns the directory of a port's self-signed certificate.
func (cfg *Config) selfCertDir(port string) string {
	return filepath.Join(cfg.dir(), layout.Fixtures, port)
}
