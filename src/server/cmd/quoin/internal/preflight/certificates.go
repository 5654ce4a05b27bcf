package preflight

import (
	"crypto/x509"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"quoin.dev/pkg/tlsfiles"

	"quoin.dev/server/config"
	"quoin.dev/server/port/certs"
)

// warnBeforeExpiry is how long before its expiry a certificate causes a warning.
const warnBeforeExpiry = 30 * 24 * time.Hour

// certificates checks the TLS files of both ports.
func (r *report) certificates() {
	s := r.cfg.Security
	// Do not generate auto TLS certificates here; startup does that.
	if s.ClientTLS.Auto {
		r.add(OK, "auto-tls", "", "a self-signed certificate for the client port will be generated at startup if none exists")
	}
	if s.PeerTLS.Auto {
		r.add(OK, "peer-auto-tls", "", "a self-signed certificate for the peer port will be generated at startup if none exists")
	}
	client, peer := certs.Check(s)
	r.addLoadError("client TLS", client)
	r.addLoadError("peer TLS", peer)
	r.portCerts("", s.ClientTLS, r.cfg.Cluster.AdvertiseClientURLs, false)
	r.portCerts("peer-", s.PeerTLS, r.cfg.Cluster.InitialAdvertisePeerURLs, true)
}

// addLoadError reports err, if it is not nil. It adds advice only for unreadable files, since other errors explain themselves.
func (r *report) addLoadError(subject string, err error) {
	next := ""
	if _, unread := errors.AsType[*fs.PathError](err); unread {
		next = "check the path and the file permissions"
	}
	if err != nil {
		r.add(Problem, subject, next, "%v", err)
	}
}

// portCerts checks the certificates of one port, which is advertised at urls. calls is set for the peer port, whose certificate
// must also work as a client certificate.
func (r *report) portCerts(prefix string, f config.TLSFiles, urls []url.URL, calls bool) {
	roots := r.roots(prefix+"trusted-ca-file", f.TrustedCAFile)
	if leaf, intermediates := r.leaf(prefix+"cert-file", f.CertFile, f.KeyFile); leaf != nil {
		r.validity(prefix+"cert-file", leaf)
		r.names(prefix+"cert-file", leaf, urls)
		r.usage(prefix+"cert-file", leaf, x509.ExtKeyUsageServerAuth, "serverAuth")
		if calls && f.ClientCertFile == "" {
			r.usage(prefix+"cert-file", leaf, x509.ExtKeyUsageClientAuth, "clientAuth, which is required to connect to peers")
		}
		if calls {
			r.signed(prefix+"cert-file", leaf, intermediates, roots)
			r.allowed(prefix+"cert-file", leaf, f)
		}
	}
	if leaf, intermediates := r.leaf(prefix+"client-cert-file", f.ClientCertFile, f.ClientKeyFile); leaf != nil {
		r.validity(prefix+"client-cert-file", leaf)
		r.usage(prefix+"client-cert-file", leaf, x509.ExtKeyUsageClientAuth, "clientAuth")
		if calls {
			r.signed(prefix+"client-cert-file", leaf, intermediates, roots)
			r.allowed(prefix+"client-cert-file", leaf, f)
		}
	}
}

// leaf loads a certificate with its key and intermediate CAs. It returns nil if none is configured, or after an error that was
// already reported.
func (r *report) leaf(flag, cert, key string) (leaf *x509.Certificate, intermediates *x509.CertPool) {
	if cert == "" || key == "" {
		return nil, nil
	}
	store, err := tlsfiles.Open(tlsfiles.Options{Files: tlsfiles.Files{Cert: cert, Key: key}})
	if err != nil {
		return nil, nil // already reported from certs.Check
	}
	if info, err := os.Stat(key); err == nil && info.Mode().Perm()&0o027 != 0 && hasModes { // a group may read it: root:quoin
		r.add(Warning, strings.TrimSuffix(flag, "cert-file")+"key-file", "chmod 0640 "+key, "%s is accessible to other users (mode %04o)", key, info.Mode().Perm())
	}
	return store.Certificate(), store.Intermediates()
}

func (r *report) roots(flag, path string) *x509.CertPool {
	if path == "" {
		return nil
	}
	store, err := tlsfiles.Open(tlsfiles.Options{Files: tlsfiles.Files{CA: path}})
	if err != nil {
		r.addLoadError(flag, err)
		return nil
	}
	return store.Client().RootCAs
}

func (r *report) validity(flag string, leaf *x509.Certificate) {
	until := leaf.NotAfter.UTC().Format(time.RFC3339)
	switch {
	case r.now.After(leaf.NotAfter):
		r.add(Problem, flag, "renew it", "the certificate expired at %s", until)
	case r.now.Before(leaf.NotBefore):
		r.add(Problem, flag, "check the system clock", "the certificate is not valid before %s", leaf.NotBefore.UTC().Format(time.RFC3339))
	case r.now.Add(warnBeforeExpiry).After(leaf.NotAfter):
		r.add(Warning, flag, "renew it (no restart is needed)", "the certificate expires soon, at %s", until)
	default:
		r.add(OK, flag, "", "the certificate with CN %q is valid until %s", leaf.Subject.CommonName, until)
	}
}

// names checks that the certificate is valid for the advertised hosts.
func (r *report) names(flag string, leaf *x509.Certificate, urls []url.URL) {
	for _, u := range urls {
		if u.Scheme != "https" {
			continue
		}
		if err := leaf.VerifyHostname(u.Hostname()); err != nil {
			r.add(Warning, flag, "reissue it with this SAN, or advertise a different host", "the certificate has no SAN for the advertised host %s", u.Hostname())
		}
	}
}

func (r *report) usage(flag string, leaf *x509.Certificate, wanted x509.ExtKeyUsage, what string) {
	if len(leaf.ExtKeyUsage) == 0 || slices.Contains(leaf.ExtKeyUsage, wanted) || slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny) {
		return
	}
	r.add(Problem, flag, "reissue it with this usage", "the certificate lacks the extended key usage %s", what)
}

// allowed checks that peers with the same allowed names would accept this member's certificate. A single name is one that all
// members share. A longer list may name only the other members, so it causes a warning.
func (r *report) allowed(flag string, leaf *x509.Certificate, f config.TLSFiles) {
	err := certs.CheckNames(f, leaf)
	if err == nil {
		return
	}
	level := Problem
	if len(f.AllowedCNs) > 1 || len(f.AllowedHostnames) > 1 {
		level = Warning
	}
	r.add(level, flag, "reissue it with an allowed name, or allow its name on all members",
		"peers with this member's settings refuse the certificate: %v", err)
}

// signed checks that peers with the same CA file would accept this member's certificate.
func (r *report) signed(flag string, leaf *x509.Certificate, intermediates, roots *x509.CertPool) {
	if roots == nil {
		return
	}
	_, err := leaf.Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: intermediates, CurrentTime: leaf.NotBefore.Add(time.Second), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	if err != nil {
		r.add(Warning, flag, "use a certificate from that CA, or add the intermediate certificates to the file", "the certificate is not signed by a CA in --peer-trusted-ca-file: %v", err)
	}
}
