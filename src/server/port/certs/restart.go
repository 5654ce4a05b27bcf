package certs

import (
	"cmp"
	"net"
	"os"
	"slices"
	"time"

	"quoin.dev/pkg/tlsfiles"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/health"
)

// maxUntrustedClients bounds the certificates that a report describes.
const maxUntrustedClients = 10

// Inspect reports what the files on disk mean for the next start, and for the clients that are connected.
func (c *Certs) Inspect() health.TLS {
	report := health.TLS{Unusable: map[string]string{}}
	s := c.security
	s.ClientTLS, s.PeerTLS = rereadable(s.ClientTLS), rereadable(s.PeerTLS)
	client, peer := Check(s)
	if client != nil && c.client != nil { // otherwise a start ignores them
		report.Unusable["client"] = health.Shorten(client.Error())
	}
	if peer != nil {
		report.Unusable["peer"] = health.Shorten(peer.Error())
	}
	now := time.Now()
	addLifetime := func(use string, store *tlsfiles.Store) {
		cert, file := store.FirstToExpire(now)
		if cert == nil {
			return
		}
		isCA := !cert.Equal(store.Certificate())
		l := health.Lifetime{Use: use, File: file, IsCA: isCA, NotBefore: cert.NotBefore, NotAfter: cert.NotAfter}
		if !slices.Contains(report.Lifetimes, l) {
			report.Lifetimes = append(report.Lifetimes, l)
		}
	}
	if c.client != nil && c.client.serves {
		addLifetime("client", c.client.store)
		report.UntrustedConnections, report.UntrustedClients = describeClients(c.client.store.UntrustedClients(now))
	}
	if c.peer != nil && c.peer.serves {
		addLifetime("peer", c.peer.store)
		addLifetime("peer", c.dialer)
	}
	return report
}

// rereadable returns no files if one of them is a pipe, whose content the start has consumed.
func rereadable(f config.TLSFiles) config.TLSFiles {
	for _, name := range []string{f.CertFile, f.KeyFile, f.ClientCertFile, f.ClientKeyFile, f.TrustedCAFile, f.CRLFile} {
		if info, err := os.Stat(name); err == nil && info.Mode()&os.ModeNamedPipe != 0 {
			return config.TLSFiles{}
		}
	}
	return f
}

// describeClients counts the connections, and describes the certificates that have the most.
func describeClients(untrusted []*tlsfiles.Untrusted) (connections int, clients []health.UntrustedClient) {
	slices.SortFunc(untrusted, func(a, b *tlsfiles.Untrusted) int {
		return cmp.Or(cmp.Compare(len(b.Remotes), len(a.Remotes)), slices.Compare(a.Certificate.RawSubject, b.Certificate.RawSubject))
	})
	for _, u := range untrusted {
		connections += len(u.Remotes)
		if len(clients) == maxUntrustedClients {
			continue
		}
		host, _, _ := net.SplitHostPort(u.Remotes[0].String()) // a Unix socket has none
		clients = append(clients, health.UntrustedClient{
			Subject: health.Shorten(u.Certificate.Subject.String()), Issuer: health.Shorten(u.Certificate.Issuer.String()), Host: host,
		})
	}
	return connections, clients
}
