package lease

import (
	"time"

	"quoin.dev/pkg/meter"
)

// Meter holds the lease metrics of one member. It belongs to the Clock, which survives when the Lessor is replaced.
type Meter struct {
	Granted, Revoked meter.Counter
	Renewed          meter.Counter    // by this member, as the leader
	Expired          meter.Counter    // expired leases that this member revoked as the leader
	TTL              *meter.Histogram // of granted leases, in seconds
}

func newMeter() *Meter {
	return &Meter{TTL: meter.New(meter.Layout{First: 1, Buckets: 24, PerUnit: 1})}
}

// Meter returns the lease metrics. They are updated even while the clock is stopped.
func (c *Clock) Meter() *Meter { return c.meter }

// Overdue returns the number of expired leases whose revoke is in flight or has not started.
func (c *Clock) Overdue(now time.Time) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.countdowns) - len(c.due) + c.due.countExpired(now, 0)
}

// countExpired counts the expired leases in the subtree rooted at index at. It skips subtrees whose heapDeadline is in the future.
func (h dueHeap) countExpired(now time.Time, at int) int {
	if at >= len(h) || h[at].heapDeadline.After(now) {
		return 0
	}
	n := h.countExpired(now, 2*at+1) + h.countExpired(now, 2*at+2)
	if !h[at].deadline.After(now) {
		n++
	}
	return n
}
