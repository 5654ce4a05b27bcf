//go:build linux

package netfault

import "time"

const (
	// maxDelay limits the amount of data that is held.
	maxDelay = 10 * time.Second
	// maxWaitingBytes bounds the backlog of a slow link, like a router's buffer. It fits two packets of the maximum size.
	maxWaitingBytes = 128 << 10
)

// lane computes the release times of one link's packets. It is deterministic: the time and random numbers are arguments.
type lane struct {
	condition Condition
	// sent is when the slow link will have transmitted its backlog, and last is the release time of the latest packet.
	sent, last time.Time
	count      Count
}

// due returns the release time of a packet that arrives at now. chance, from 0 to 1, selects its delay within the jitter range. due returns
// false if the backlog is full and the packet must be dropped.
func (l *lane) due(now time.Time, lengthBytes int, chance float64) (time.Time, bool) {
	l.count.Packets++
	l.count.Bytes += uint64(lengthBytes)
	at := now
	if rate := l.condition.BytesPerSecond; rate > 0 {
		if l.sent.Before(now) {
			l.sent = now
		}
		if bytesIn(l.sent.Sub(now), rate)+lengthBytes > maxWaitingBytes {
			return time.Time{}, false
		}
		l.sent = l.sent.Add(time.Duration(float64(lengthBytes) / float64(rate) * float64(time.Second)))
		at = l.sent
	}
	at = at.Add(l.condition.Delay + time.Duration((2*chance-1)*float64(l.condition.Jitter)))
	if !l.condition.Reorder {
		if at.Before(l.last) {
			at = l.last
		}
		l.last = at
	}
	return at, true
}

// bytesIn returns the number of bytes that a link with the given rate transmits in d.
func bytesIn(d time.Duration, bytesPerSecond int) int {
	return int(d.Seconds() * float64(bytesPerSecond))
}
