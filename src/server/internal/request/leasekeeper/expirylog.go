package leasekeeper

import (
	"fmt"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/state/lease"
)

// Each kind of expiry may log logBurst lines at once, and one more in each logInterval. The rest are logged at the debug level.
const (
	logBurst    = 20
	logInterval = 10 * time.Minute
)

// expiryLog explains expired leases in the server log. The kinds have separate limits, so that routine expiries, such as those of
// Kubernetes events, do not hide a lost session.
type expiryLog struct {
	logger   *zap.Logger
	byOrigin [lease.FromRenewal + 1]lineLimit
	paused   lineLimit
}

// lineLimit is a token bucket. The zero value is full.
type lineLimit struct {
	full    time.Time // when it is full again
	skipped int       // lines since the last one that was within the limit
}

func (l *expiryLog) add(id lease.ID, e lease.Expiry, keys int, now time.Time) {
	level, message, limit := zap.InfoLevel, "lease expired", &l.byOrigin[e.Origin]
	// Clients renew after a third or a half of the TTL, so they survive a shorter pause.
	if e.Paused > 0 && e.Paused >= e.TTL/2 && !e.Outlasted {
		level, message, limit = zap.WarnLevel, "lease expired after this member was paused", &l.paused
	}
	skipped := 0
	if limit.full.Sub(now) > (logBurst-1)*logInterval {
		level = zap.DebugLevel
		limit.skipped++
	} else {
		skipped = limit.skipped
		*limit = lineLimit{full: now.Add(max(limit.full.Sub(now), 0) + logInterval)}
	}
	if line := l.logger.Check(level, message); line != nil {
		line.Write(zap.String("lease-id", fmt.Sprintf("%016x", id)), zap.Stringer("ttl", e.TTL), zap.Int("keys", keys),
			zap.String("last-renewal", fmt.Sprintf(lastRenewal[e.Origin], e.Idle.Round(time.Millisecond))),
			zap.Stringer("member-paused", e.Paused.Round(time.Millisecond)), zap.Int("similar-skipped", skipped))
	}
}

var lastRenewal = map[lease.Origin]string{
	lease.FromElection: "none since this member became the leader %s ago",
	lease.FromGrant:    "none since the grant %s ago",
	lease.FromRenewal:  "%s ago",
}
