package lease

import "time"

const (
	// TickInterval is the longest time between two calls of Clock.Tick while the process runs.
	TickInterval = minPause / 2
	// minPause is the shortest gap that counts as a pause. A client that renews after a third of the TTL survives a shorter one.
	minPause = 500 * time.Millisecond
)

// pauses finds the times in which the process did not run, from the gaps between the uses of the clock. Any use detects a pause,
// because a renewal may reach the clock before the next tick.
type pauses struct {
	grace time.Duration // how long renewals that waited out a pause may take to reach the clock

	awake           time.Time     // the latest use; zero before the first tick
	start, graceEnd time.Time     // of the latest pause
	total           time.Duration // of all pauses
	settled         time.Duration // of the pauses whose grace has ended
}

// Tick records that the process runs. From the first call on, a gap of twice TickInterval counts as a pause. A lease that runs out
// during a pause, or in the grace after it, lasts until that grace ends.
func (c *Clock) Tick(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pauses.awake.IsZero() {
		c.pauses.awake = now
	}
	c.pauses.observe(now)
}

func (p *pauses) observe(now time.Time) {
	if p.awake.IsZero() || now.Before(p.awake) {
		return
	}
	if now.After(p.graceEnd) {
		p.settled = p.total
	}
	if gap := now.Sub(p.awake); gap >= minPause {
		p.start, p.graceEnd = p.awake, now.Add(p.grace)
		p.total += gap
	}
	p.awake = now
}

// extend gives a lease the grace of the latest pause. It does so once per renewal, so that repeated pauses cannot keep a lease alive.
// A lease that had expired before the pause stays expired.
func (p *pauses) extend(d *countdown) {
	if d.extension == 0 && d.deadline.Before(p.graceEnd) && d.deadline.After(p.start) {
		d.extension = p.graceEnd.Sub(d.deadline)
		d.deadline = p.graceEnd
	}
}
