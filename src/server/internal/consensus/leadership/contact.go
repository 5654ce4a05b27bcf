package leadership

import "time"

const (
	// Link.Quiet counts in steps of quietStep. It has one digit, because a report that keeps its length is sent as a delta.
	quietStep = 200 * time.Millisecond
	irregular = 9
	// regularGap is the longest pause between regular reports, apart from a round trip. They come at least once a second.
	regularGap = 1400 * time.Millisecond
)

// contact is what a member has received from one peer.
type contact struct {
	report       Report
	at           time.Time // when that arrived, or when the peer became known
	heard        bool      // any report has arrived
	regularSince time.Time // when the last long gap ended
}

func (c *contact) receive(r Report, now time.Time, roundTrip time.Duration) {
	if !c.heard || now.Sub(c.at) > regularGap+roundTrip {
		c.regularSince = now
	}
	c.report, c.at, c.heard = r, now, true
}

// fresh reports whether the last report still describes the peer.
func (c *contact) fresh(now time.Time) bool { return c.heard && now.Sub(c.at) < freshRounds*round }

// describe sets the fields of a Link that depend on when reports have arrived.
func (c *contact) describe(l Link, now time.Time) Link {
	age := now.Sub(c.at)
	l.Silent, l.Quiet = age >= silentRounds*round, irregular
	if c.heard && now.Sub(c.regularSince) >= steadyRounds*round {
		l.Quiet = int(min((age+quietStep-1)/quietStep, irregular))
	}
	return l
}
