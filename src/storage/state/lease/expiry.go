package lease

import "time"

// Origin is the event that started a countdown.
type Origin uint8

// The origins of a countdown.
const (
	FromElection Origin = iota // the lease is older than the clock, which does not know its earlier renewals
	FromGrant
	FromRenewal
)

// Expiry explains why a lease has expired.
type Expiry struct {
	TTL    time.Duration
	Origin Origin
	Idle   time.Duration // the time since Origin
	// Paused is how long the process did not run in that time. It includes a pause that ended just before Origin, because a client
	// may have given up while its last renewal waited.
	Paused time.Duration
	// Outlasted means that the latest pause began after Origin and ended well before the deadline. A renewal had time to arrive.
	Outlasted bool
}

// Explain describes a lease that Expired has returned. The result is zero if the lease has been revoked since.
func (c *Clock) Explain(id ID, now time.Time) Expiry {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.countdowns[id]
	if d == nil {
		return Expiry{}
	}
	since := c.started
	if d.origin != FromElection {
		since = d.deadline.Add(-d.extension - seconds(d.TTL))
	}
	return Expiry{
		TTL: seconds(d.TTL), Origin: d.origin, Idle: now.Sub(since),
		Paused: c.pauses.total - d.pausedBefore, Outlasted: d.extension == 0 && !c.pauses.start.Before(since) && c.pauses.graceEnd.Before(d.deadline),
	}
}
