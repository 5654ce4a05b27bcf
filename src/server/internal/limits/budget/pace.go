package budget

import "time"

// Building and sending one large response keeps two CPUs busy. On a machine with few, a backlog of them would make every small
// request wait for a CPU several times. So while there is a backlog and clients also make small calls, large work runs only a quarter of
// the time, and takes its pauses preferably while a small call is running.
const (
	throttleMaxCPUs    = 4
	throttleMinWaiters = 8
	// maxCallTime is how long large work waits for a small call. One that takes longer is waiting for something else than a CPU.
	maxCallTime = 25 * time.Millisecond
	// Large work pauses in steps of throttlePause. It owes pauseFactor times as much as it has run. It may put off up to maxOwed, and
	// pauses up to maxCallTime in advance for small calls.
	throttlePause = 500 * time.Microsecond
	pauseFactor   = 3
	maxOwed       = time.Millisecond

	// A scan lets other goroutines run after each paceInterval. A connection may pause after each paceBytes.
	paceInterval = 500 * time.Microsecond
	paceBytes    = 64 << 10
)

// updateThrottle requires mu. A backlog begins with throttleMinWaiters, and lasts until nobody waits.
func (b *Budget) updateThrottle() {
	before, waiting := b.throttled.Load(), b.waitingReads()
	backlog := waiting >= throttleMinWaiters || before && waiting > 0
	if now := backlog && b.sawSmallCalls && b.cpus <= throttleMaxCPUs; now != before {
		b.throttled.Store(now)
	}
}

// beginSmall makes throttled work wait for the call, until endSmall.
func (h *Hold) beginSmall() {
	if b := h.client.b; b.throttled.Load() {
		h.waitedFor = true
		b.smallCalls.Add(1)
		b.lastCall.Store(int64(time.Since(b.began)))
	}
}

// endSmall is called when the call has ended or has turned out to be large. It requires mu.
func (h *Hold) endSmall() {
	if h.waitedFor {
		h.waitedFor = false
		h.client.b.smallCalls.Add(-1)
	}
}

// smallCallRuns reports whether throttled work has a call to wait for.
func (b *Budget) smallCallRuns(now time.Time) bool {
	return b.smallCalls.Load() > 0 && now.Sub(b.began)-time.Duration(b.lastCall.Load()) < maxCallTime
}

// A pacer throttles the large work of one goroutine.
type pacer struct {
	resumedAt time.Time
	owed      time.Duration
}

// yield pauses if too much is owed, or while a small call runs.
func (p *pacer) yield(b *Budget) {
	now := time.Now()
	p.owed += pauseFactor * min(now.Sub(p.resumedAt), paceInterval) // the rest was probably spent waiting
	for p.owed > maxOwed || p.owed > -maxCallTime && b.smallCallRuns(now) {
		time.Sleep(throttlePause)
		slept := time.Since(now)
		now, p.owed = now.Add(slept), max(p.owed-slept, -maxCallTime)
	}
	p.resumedAt = now
}

// Pace is called between the steps of a long scan, and pauses now and then. Go polls the network only when a processor is idle or
// every 10 ms, so it pauses for an instant even if it is not throttled.
func (h *Hold) Pace() {
	if h == nil {
		return
	}
	if h.scan == nil {
		h.scan = &scan{pausedAt: time.Now()}
	}
	if time.Since(h.scan.pausedAt) >= paceInterval {
		time.Sleep(time.Microsecond)
		h.scan.pausedAt = time.Now()
	}
	if b := h.client.b; b.throttled.Load() {
		h.scan.yield(b)
	}
}

// scan is the state of Hold.Pace, which few calls need.
type scan struct {
	pacer
	pausedAt time.Time
}

// Pace is called before each write to the connection, by one goroutine at a time. It pauses if large work is throttled.
func (c *Client) Pace(bytes int) {
	if !c.b.throttled.Load() {
		return
	}
	if c.pacedBytes += bytes; c.pacedBytes >= paceBytes {
		c.pacedBytes = 0
		c.pacer.yield(c.b)
	}
}
