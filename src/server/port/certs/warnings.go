package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/server/config"
)

// unsafeKeyPerms are the mode bits that give write access to the group, or any access to other users.
const unsafeKeyPerms = 0o027

// info formats the TLS settings as etcd logs them.
func info(f config.TLSFiles) string {
	return fmt.Sprintf("cert = %s, key = %s, client-cert=%s, client-key=%s, trusted-ca = %s, client-cert-auth = %v, crl-file = %s",
		f.CertFile, f.KeyFile, f.ClientCertFile, f.ClientKeyFile, f.TrustedCAFile, f.ClientCertAuth, f.CRLFile)
}

// warnIneffective warns about TLS flags that have no effect on a URL, or that protect less than they seem to.
func (c *Certs) warnIneffective(name string, f config.TLSFiles, listen []url.URL) {
	for _, u := range listen {
		if u.Scheme != "http" && u.Scheme != "unix" {
			continue
		}
		if !f.Empty() {
			c.log.Warn("scheme is http or unix while key and cert files are present; ignoring key and cert files", zap.String(name+"-url", u.String()))
		}
		if f.ClientCertAuth {
			c.log.Warn("scheme is http or unix while --client-cert-auth is enabled; ignoring client cert auth for this URL", zap.String(name+"-url", u.String()))
		}
	}
	if name == "peer" && f.ClientCertAuth && !f.Empty() && f.TrustedCAFile == "" && len(f.AllowedCNs)+len(f.AllowedHostnames) == 0 {
		c.log.Warn("anyone with a certificate from a CA in the system trust store can connect as a peer; " +
			"set --peer-trusted-ca-file, or restrict --peer-cert-allowed-hostname to the members' names")
	}
	if f.CRLFile != "" && f.TrustedCAFile == "" && !f.ClientCertAuth {
		c.log.Warn("the CRL has no effect because client certificates are not required; set a trusted CA file for this endpoint",
			zap.String("endpoint", name), zap.String("crl-file", f.CRLFile))
	}
}

// warnUnsigned warns if members use self-signed certificates but require CA-signed ones from each other.
func (c *Certs) warnUnsigned(f config.TLSFiles) {
	if f.ClientCertAuth || f.TrustedCAFile != "" || len(f.AllowedCNs)+len(f.AllowedHostnames) > 0 {
		c.log.Warn("members with --peer-auto-tls will reject each other's self-signed certificates; " +
			"set --peer-cert-file and --peer-key-file, or remove --peer-client-cert-auth, " +
			"--peer-trusted-ca-file and --peer-cert-allowed-* (etcd ignores them with auto TLS)")
	}
}

// warnSuites warns if none of a port's TLS 1.2 cipher suites matches its key type. TLS 1.3 suites work with every key.
func (c *Certs) warnSuites(f config.TLSFiles, offered []uint16, cert *x509.Certificate) {
	kind := "_ECDSA_" // Ed25519 keys use the same (RFC 8422, section 5.10)
	if cert.PublicKeyAlgorithm == x509.RSA {
		kind = "_RSA_"
	}
	fits := func(suite uint16) bool { return strings.Contains(tls.CipherSuiteName(suite), kind) }
	if len(offered) > 0 && !slices.ContainsFunc(offered, fits) {
		c.log.Warn("no suite in --cipher-suites matches the certificate's key type; only TLS 1.3 connections will succeed",
			zap.String("path", f.CertFile), zap.Stringer("key", cert.PublicKeyAlgorithm))
	}
}

// warnReadable warns if other users can access a private key file (CVE-2020-15113).
func (c *Certs) warnReadable(key string) {
	stat, err := os.Stat(key)
	if err != nil || runtime.GOOS == "windows" || stat.Mode().Perm()&unsafeKeyPerms == 0 {
		return
	}
	c.log.Warn("private key file is accessible to other users; restrict its permissions to -rw-r----- or less",
		zap.String("path", key), zap.Stringer("permissions", stat.Mode().Perm()))
}
