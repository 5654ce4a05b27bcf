package probe

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/pkg/clusterurl"
)

const (
	certificateExpiry = "quoin_tls_expiry_timestamp_seconds"
	// certificateWait bounds the handshake with a peer port, which a firewall often hides from clients.
	certificateWait = 2 * time.Second
	// expiredInterval is how soon the replacement of an expired certificate is noticed.
	expiredInterval = 5 * time.Second
)

// peerCertificates caches the expired certificates of one member.
type peerCertificates struct {
	expired    []diagnosis.Certificate
	checked    time.Time
	inAnOutage bool
	running    chan []diagnosis.Certificate // nil unless a check is in progress
}

// probePeerCertificates finds the expired certificates of the members that use TLS between them. Open connections outlive a
// certificate, so a cluster can look healthy until the next restart. A warm round does not wait for the result.
func (p *Prober) probePeerCertificates(f *diagnosis.Facts) {
	outage := slices.ContainsFunc(f.Members, func(m diagnosis.Member) bool { return m.Status != nil && m.Status.Leader == 0 })
	var members []*diagnosis.Member
	for i := range f.Members {
		m := &f.Members[i]
		at := slices.IndexFunc(m.Listed.PeerURLs, func(u string) bool { return strings.HasPrefix(u, "https://") })
		if m.Status == nil || at < 0 {
			continue
		}
		members = append(members, m)
		if c := &p.target(m.Endpoint).peerCertificates; c.running == nil && c.due(outage) {
			result, endpoint, peerURL := make(chan []diagnosis.Certificate, 1), m.Endpoint, m.Listed.PeerURLs[at]
			c.running, c.checked, c.inAnOutage = result, time.Now(), outage
			p.running.Go(func() { result <- p.expiredCertificates(endpoint, peerURL, outage) })
		}
	}
	for _, m := range members {
		c := &p.target(m.Endpoint).peerCertificates
		if c.running != nil && (!p.warm || len(c.running) > 0) {
			c.expired, c.running = <-c.running, nil
		}
		m.Network.Expired = c.expired
	}
}

func (c *peerCertificates) due(outage bool) bool {
	if len(c.expired) > 0 || outage != c.inAnOutage {
		return time.Since(c.checked) >= expiredInterval
	}
	return time.Since(c.checked) >= handshakeInterval
}

// expiredCertificates reads a quoin member's metrics. etcd has no such metric, so in an outage it looks at the peer port itself; the
// member logs that as a rejected connection.
func (p *Prober) expiredCertificates(endpoint, peerURL string, outage bool) []diagnosis.Certificate {
	if samples, _ := p.fetchMetrics(endpoint, p.timeout, certificateExpiry); len(samples) > 0 || !outage {
		return expiredInMetrics(samples, time.Now())
	}
	if leaf := p.presentedCertificate(peerURL); leaf != nil && time.Now().After(leaf.NotAfter) {
		return []diagnosis.Certificate{{NotAfter: leaf.NotAfter}}
	}
	return nil
}

func expiredInMetrics(samples []Sample, now time.Time) (expired []diagnosis.Certificate) {
	for _, s := range samples {
		kind, notAfter := s.Labels["kind"], time.Unix(int64(s.Value), 0)
		if s.Name != certificateExpiry || s.Labels["use"] != "peer" || kind != "certificate" && kind != "authority" || !now.After(notAfter) {
			continue
		}
		c := diagnosis.Certificate{File: oneLine(s.Labels["file"]), NotAfter: notAfter, IsCA: kind == "authority"}
		switch i := slices.IndexFunc(expired, func(other diagnosis.Certificate) bool { return other.File == c.File }); {
		case i < 0:
			expired = append(expired, c)
		case !c.IsCA: // a self-signed certificate is its own CA
			expired[i] = c
		}
	}
	return expired
}

// presentedCertificate returns the certificate that a peer port presents, or nil. It aborts the handshake once it has seen it.
func (p *Prober) presentedCertificate(peerURL string) (leaf *x509.Certificate) {
	u, err := url.Parse(clusterurl.Unbracket(peerURL))
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(p.cfg.Context, min(p.timeout, certificateWait))
	defer cancel()
	dialer := tls.Dialer{Config: &tls.Config{
		InsecureSkipVerify: true, // nothing is sent or trusted
		VerifyConnection: func(s tls.ConnectionState) error {
			leaf = s.PeerCertificates[0]
			return errors.ErrUnsupported
		},
	}}
	_, _ = dialer.DialContext(ctx, "tcp", u.Host) // it always fails
	return leaf
}

// fetchMetrics reads the /metrics page of a client endpoint, which needs no login. Background goroutines may call it.
func (p *Prober) fetchMetrics(endpoint string, timeout time.Duration, names ...string) ([]Sample, error) {
	ctx, cancel := context.WithTimeout(p.cfg.Context, timeout)
	defer cancel()
	return FetchMetrics(ctx, p.cfg, endpoint, names...)
}
