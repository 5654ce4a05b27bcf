package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/server/config"
)

// discoveryDomain returns the name that peer certificates must be valid for. Empty means the host of the peer's URL.
//
// With --discovery-srv, a forged DNS response can list any host, and any host can get a certificate for its own name from a system
// CA. So the certificate must contain the queried domain. As in etcd 3.7, this does not apply with --peer-trusted-ca-file, whose
// CA signs only members. Nor does it apply once a WAL exists, because the membership then comes from the log.
func discoveryDomain(cfg *config.Config) string {
	if cfg.Discovery.SRV == "" || cfg.Security.PeerTLS.TrustedCAFile != "" {
		return ""
	}
	files, err := os.ReadDir(cfg.WALPath())
	if err == nil && slices.ContainsFunc(files, func(f os.DirEntry) bool { return strings.HasSuffix(f.Name(), ".wal") }) {
		return ""
	}
	return strings.TrimSuffix(cfg.Discovery.SRV, ".")
}

// requireDomain checks that a connecting peer's certificate is valid for the discovery domain, and then calls next. Server
// certificates need the domain anyway, since dialing peers verify it. Client-only certificates (--peer-client-cert-file) are
// exempt, because etcd does not require the domain in them.
func requireDomain(domain string, next func(tls.ConnectionState) error) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		if len(state.VerifiedChains) > 0 && forServers(state.VerifiedChains[0][0]) {
			if err := state.VerifiedChains[0][0].VerifyHostname(domain); err != nil {
				return fmt.Errorf("the peer certificate must be valid for the discovery domain: %w", err)
			}
		}
		return next(state)
	}
}

func forServers(cert *x509.Certificate) bool {
	return len(cert.ExtKeyUsage) == 0 || slices.ContainsFunc(cert.ExtKeyUsage, func(usage x509.ExtKeyUsage) bool {
		return usage == x509.ExtKeyUsageServerAuth || usage == x509.ExtKeyUsageAny
	})
}

// logDomain logs the domain that peer certificates need, and warns if this member's own certificate lacks it.
func (c *Certs) logDomain(domain string, own *x509.Certificate) {
	c.log.Info("peer certificates must be valid for the discovery domain", zap.String("discovery-srv", domain))
	if err := own.VerifyHostname(domain); err != nil {
		c.log.Warn("peers will reject this member's certificate; "+
			"add the discovery domain to its SANs, or set --peer-trusted-ca-file on all members",
			zap.String("discovery-srv", domain), zap.Error(err))
	}
}
