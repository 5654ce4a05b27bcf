package space

import "time"

// A backoff is a delay that doubles while an event keeps recurring, and starts over after a quiet time.
type backoff struct {
	least, most time.Duration

	delay time.Duration
	last  time.Time
}

// quietFactor is how many times the current delay must pass without the event before a backoff starts over.
const quietFactor = 4

// next records the event and returns the delay that follows it.
func (b *backoff) next(now time.Time) time.Duration {
	if b.delay == 0 || now.Sub(b.last) > quietFactor*b.delay {
		b.delay = b.least
	} else {
		b.delay = min(2*b.delay, b.most)
	}
	b.last = now
	return b.delay
}
