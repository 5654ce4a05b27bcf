package probe

import (
	"time"

	"quoin.dev/ctl/internal/observe/diagnosis"
)

// handshakeInterval is how soon a rotated certificate is noticed.
const handshakeInterval = time.Minute

// Certificates returns, by member ID, when the certificate that each member last served expires. It omits members without TLS.
func (p *Prober) Certificates(members []diagnosis.Member) map[uint64]time.Time {
	expiries := map[uint64]time.Time{}
	for _, m := range members {
		if t := p.targets[m.Endpoint]; t != nil && t.certificate.Load() != nil {
			expiries[m.Listed.GetID()] = t.certificate.Load().NotAfter
		}
	}
	return expiries
}

// needsHandshake reports whether t should reconnect. Only a new handshake shows a new certificate, or one that locks out new clients
// because it has expired. Closing a connection would abort a hash.
func (p *Prober) needsHandshake(t *target) bool {
	return t.certificate.Load() != nil && time.Since(t.dialed) >= handshakeInterval && p.hashes.running == nil
}
