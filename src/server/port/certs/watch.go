package certs

import (
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/tlsfiles"
)

const (
	// checkInterval is the time between two expiry checks.
	checkInterval = 24 * time.Hour
	// warnBefore is how long before an expiry the warnings begin. Every check repeats them.
	warnBefore = 30 * 24 * time.Hour
)

// kinds maps each expiry kind to its wording in log messages.
var kinds = map[string]string{
	tlsfiles.KindCertificate: "certificate", tlsfiles.KindAuthority: "CA certificate", tlsfiles.KindRevocationList: "CRL",
}

// Watch warns about upcoming expiries and renews self-signed certificates, immediately and then daily. It returns when stop is
// closed.
func (c *Certs) Watch(stop <-chan struct{}) {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for {
		c.checkExpiry(time.Now())
		select {
		case <-tick.C:
		case <-stop:
			return
		}
	}
}

func (c *Certs) checkExpiry(now time.Time) {
	for _, own := range c.own {
		if err := own.ensure(); err != nil {
			c.log.Warn("failed to renew the self-signed certificate", zap.Error(err))
		}
	}
	for _, e := range c.Expiries() {
		left := e.At.Sub(now)
		message := kinds[e.Kind] + " has expired"
		if left > 0 {
			if left > warnBefore || e.Kind == tlsfiles.KindRevocationList { // CRLs last only days and are replaced on expiry
				continue
			}
			message = kinds[e.Kind] + " expires soon"
		}
		c.log.Warn(message, zap.String("endpoint", e.Use), zap.String("path", e.File), zap.String("subject", e.Subject),
			zap.Time("not-after", e.At), zap.Int("days-left", int(left/(24*time.Hour))))
	}
}
