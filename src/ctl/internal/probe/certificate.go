package probe

import (
	"context"
	"crypto/x509"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"quoin.dev/client"
	"quoin.dev/ctl/diagnosis"
)

// handshakeInterval is how soon a rotated certificate is noticed.
const handshakeInterval = time.Minute

// Certificates returns, by member ID, when the certificate that each member last served expires. It omits members without TLS.
func (p *Prober) Certificates(members []diagnosis.Member) map[uint64]time.Time {
	expiries := map[uint64]time.Time{}
	for _, m := range members {
		if t := p.targets[m.Endpoint]; t != nil && t.expiry.Load() != nil {
			expiries[m.Listed.GetID()] = *t.expiry.Load()
		}
	}
	return expiries
}

// dial returns a new client for t that records the expiry of the member's certificate.
func (p *Prober) dial(t *target) (*client.Client, error) {
	cfg := p.cfg
	cfg.Endpoints = []string{t.endpoint}
	cfg.DialOptions = append(slices.Clip(cfg.DialOptions), grpc.WithChainUnaryInterceptor(t.recordExpiry()))
	t.dialed = time.Now()
	return client.New(cfg)
}

// recordExpiry returns the interceptor for one client. It records each handshake once, so that an old connection does not
// overwrite what a newer one has seen.
func (t *target) recordExpiry() grpc.UnaryClientInterceptor {
	var seen atomic.Pointer[x509.Certificate]
	return func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		var member peer.Peer
		err := invoke(ctx, method, req, reply, cc, append(slices.Clip(opts), grpc.Peer(&member))...)
		if info, ok := member.AuthInfo.(credentials.TLSInfo); ok && len(info.State.PeerCertificates) > 0 {
			if leaf := info.State.PeerCertificates[0]; seen.Swap(leaf) != leaf {
				t.expiry.Store(&leaf.NotAfter)
			}
		}
		return err
	}
}

// refreshCertificate periodically opens a second connection in the background, because only a new handshake shows a new certificate.
func (p *Prober) refreshCertificate(t *target) {
	if t.redial.Swap(false) {
		p.disconnect(t)
	}
	if t.expiry.Load() == nil || time.Since(t.dialed) < handshakeInterval {
		return
	}
	c, err := p.dial(t)
	if err != nil {
		return
	}
	ctx, cancel := p.requestContext(p.timeout)
	p.running.Go(func() {
		defer c.Close()
		defer cancel()
		// An expired or untrusted certificate locks out new clients, while the old connection still works.
		if _, err := c.Status(ctx, ""); err != nil && c.Unreachable() != nil {
			t.redial.Store(true)
		}
	})
}
