package budget

import "time"

// Building and sending one large response keeps two CPUs busy. On a machine with few, a backlog of them would make every small
// request wait for a CPU several times. So while there is a backlog and clients also make small calls, large work is throttled.
const (
	throttleMaxCPUs    = 4
	throttleMinWaiters = 8
	// A throttled scan pauses after each paceInterval and at its end, and a throttled connection after each paceBytes.
	throttlePause = 500 * time.Microsecond
	paceInterval  = 500 * time.Microsecond
	paceBytes     = 256 << 10
)

// updateThrottle requires mu.
func (b *Budget) updateThrottle() {
	if now := b.sawSmallCalls && b.cpus <= throttleMaxCPUs && b.waitingReads() >= throttleMinWaiters; now != b.throttled.Load() {
		b.throttled.Store(now)
	}
}

// Pace is called between the steps of a long scan, and pauses now and then. Go polls the network only when a processor is idle or
// every 10 ms, so it pauses for an instant even if it is not throttled.
func (h *Hold) Pace() {
	if h == nil {
		return
	}
	switch now := time.Now(); {
	case h.pausedAt.IsZero():
		h.pausedAt = now
	case now.Sub(h.pausedAt) >= paceInterval:
		if h.client.b.throttled.Load() {
			time.Sleep(throttlePause)
		} else {
			time.Sleep(time.Microsecond)
		}
		h.pausedAt = time.Now()
	}
}

// Pace is called before each write to the connection, by one goroutine at a time. It pauses if large work is throttled.
func (c *Client) Pace(bytes int) {
	if !c.b.throttled.Load() {
		return
	}
	if c.pacedBytes += bytes; c.pacedBytes >= paceBytes {
		c.pacedBytes = 0
		time.Sleep(throttlePause)
	}
}
