package leasekeeper

import (
	"slices"
	"time"

	"quoin.dev/storage/state/lease"
)

const (
	// sweepLeases bounds a sweep to one second of revocations, and so bounds how far a lease is moved from its turn.
	sweepLeases = revokesPerSecond
	// collectLeases bounds how many leases are taken from the clock at once. Renewals wait meanwhile.
	collectLeases = 512
)

// backlog orders the leases that expire faster than they are revoked. The database stores leases by id. In order of expiry, the
// revocations of one flush would rewrite nearly every page of that bucket. So backlog returns them in sweeps that are sorted by
// id. The zero value is empty.
type backlog struct {
	sweep   []lease.ID // the rest of the current sweep
	waiting []lease.ID // the next sweep, in order of expiry
}

// take is like Clock.Expired, except for the order.
func (b *backlog) take(clock *lease.Clock, now time.Time, most int) (ids []lease.ID, next time.Time) {
	expired, next := clock.Expired(now, min(collectLeases, sweepLeases-len(b.waiting)))
	b.waiting = append(b.waiting, expired...)
	if len(b.sweep) == 0 {
		b.sweep, b.waiting = b.waiting, nil
		if len(b.sweep) >= collectLeases { // fewer keep their order: they would share no pages
			slices.Sort(b.sweep)
		}
	}
	n := min(most, len(b.sweep))
	ids, b.sweep = b.sweep[:n:n], b.sweep[n:]
	if len(b.sweep)+len(b.waiting) > 0 {
		next = now
	}
	return stillExpired(clock, now, ids), next
}

// stillExpired drops the ids that must not be revoked any more. While a lease waited, a client may have revoked it and granted a
// new one with the same id.
func stillExpired(clock *lease.Clock, now time.Time, ids []lease.ID) []lease.ID {
	return slices.DeleteFunc(ids, func(id lease.ID) bool {
		left, err := clock.Remaining(id, now)
		return err != nil || left > 0
	})
}
