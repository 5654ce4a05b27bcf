package lease

import (
	"container/heap"
	"errors"
	"slices"
	"sync"
	"time"
)

// Clock tracks lease expiry while this member is the leader. It returns an expired lease once for revocation, and again if that
// fails. It drops the lease when the revoke is applied. There is no per-tick work: leases are in a heap ordered by deadline. A
// renewal only updates the deadline, and the heap is fixed lazily when the lease reaches the top.
type Clock struct {
	meter *Meter

	mu sync.Mutex // guards what follows
	// tracking means that grants and revokes are recorded. running means that all existing leases have been loaded too.
	tracking, running bool
	started           time.Time
	pauses            pauses

	countdowns map[ID]*countdown
	due        dueHeap
	wake       chan struct{} // signalled when the earliest deadline may have changed
}

type countdown struct {
	Lease
	deadline     time.Time
	heapDeadline time.Time     // the key in the heap, which renewals do not update
	heapIndex    int           // -1 while the revoke is in flight
	removed      chan struct{} // closed when the lease is removed from the clock; created on demand

	origin       Origin
	extension    time.Duration // what a pause has added to the deadline
	pausedBefore time.Duration // pauses.settled at the origin
}

// NewClock returns a stopped clock.
func NewClock() *Clock { return &Clock{meter: newMeter(), wake: make(chan struct{}, 1)} }

// Start starts the countdown of all leases. Each gets the remaining TTL of its last checkpoint plus grace, since clients could
// not renew without a leader. Start calls list after it begins to track grants, so no lease is missed. A lease that is revoked
// concurrently may stay in the clock until it expires. Its revoke then finds nothing, and the caller reports that with Revoked.
// The same grace follows a pause; see Tick.
func (c *Clock) Start(list func() []Lease, now time.Time, grace time.Duration) {
	c.mu.Lock()
	c.tracking, c.countdowns, c.due = true, map[ID]*countdown{}, nil
	c.pauses = pauses{grace: grace}
	c.mu.Unlock()
	leases := list()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range leases {
		if c.countdowns[l.ID] == nil {
			c.add(l, now.Add(seconds(l.Countdown())+grace))
		}
	}
	c.running, c.started = true, now
	c.signal()
}

// Stop stops the clock and drops all countdowns.
func (c *Clock) Stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.countdowns {
		d.notifyRemoved()
	}
	c.tracking, c.running, c.countdowns, c.due = false, false, nil, nil
}

// Granted starts the countdown of a new lease.
func (c *Clock) Granted(l Lease) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tracking {
		c.add(l, time.Now().Add(seconds(l.TTL)))
		c.signal()
	}
}

// Revoked forgets a lease.
func (c *Clock) Revoked(id ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.countdowns[id]
	if d == nil {
		return
	}
	delete(c.countdowns, id)
	if d.heapIndex >= 0 {
		heap.Remove(&c.due, d.heapIndex)
	}
	d.notifyRemoved()
}

// Checkpointed records the remaining TTL from an applied checkpoint.
func (c *Clock) Checkpointed(id ID, remaining int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d := c.countdowns[id]; d != nil {
		d.RemainingTTL = remaining
	}
}

// ErrStands means that the clock is stopped or has not finished starting.
var ErrStands = errors.New("not a primary lessor")

// Renew resets a lease to its full TTL. An expired lease cannot be renewed. In that case over is not nil, and is closed once the
// lease is revoked or the clock is stopped. Errors: ErrNotFound, ErrStands.
func (c *Clock) Renew(id ID, now time.Time) (l Lease, over <-chan struct{}, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, err := c.find(id, now)
	switch {
	case err != nil:
		return Lease{}, nil, err
	case !d.deadline.After(now) || d.heapIndex < 0: // Expired may have been called with a later time than now
		if d.removed == nil {
			d.removed = make(chan struct{})
		}
		return d.Lease, d.removed, nil
	}
	d.deadline = now.Add(seconds(d.TTL))
	d.origin, d.extension, d.pausedBefore = FromRenewal, 0, c.pauses.settled
	c.meter.Renewed.Inc()
	return d.Lease, nil, nil
}

// Remaining returns the time until a lease expires, zero or less if it has expired. Errors: ErrNotFound, ErrStands.
func (c *Clock) Remaining(id ID, now time.Time) (time.Duration, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, err := c.find(id, now)
	if err != nil {
		return 0, err
	}
	return d.deadline.Sub(now), nil
}

// Sort sorts leases by deadline. Leases that the clock does not track come last, in their original order.
func (c *Clock) Sort(leases []Lease) {
	deadlines := make(map[ID]time.Time, len(leases))
	c.mu.Lock()
	for id, d := range c.countdowns {
		deadlines[id] = d.deadline
	}
	c.mu.Unlock()
	slices.SortStableFunc(leases, func(a, b Lease) int {
		first, runs := deadlines[a.ID]
		second, alsoRuns := deadlines[b.ID]
		switch {
		case runs && alsoRuns:
			return first.Compare(second)
		case runs:
			return -1
		case alsoRuns:
			return 1
		}
		return 0
	})
}

// find returns the countdown of a lease, with its deadline as of now.
func (c *Clock) find(id ID, now time.Time) (*countdown, error) {
	if !c.running {
		return nil, ErrStands
	}
	if d := c.countdowns[id]; d != nil {
		c.pauses.observe(now)
		c.pauses.extend(d)
		return d, nil
	}
	return nil, ErrNotFound
}

// Expired dequeues expired leases, limited to a count of most. next is the time to call it again; if it is zero, wait for Wake.
func (c *Clock) Expired(now time.Time, most int) (ids []ID, next time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pauses.observe(now)
	for len(c.due) > 0 {
		d := c.due[0]
		c.pauses.extend(d)
		switch {
		case d.heapDeadline.After(now) || len(ids) == most:
			return ids, d.heapDeadline
		case d.deadline.After(d.heapDeadline): // was renewed or extended
			d.heapDeadline = d.deadline
			heap.Fix(&c.due, 0)
		default:
			heap.Pop(&c.due)
			ids = append(ids, d.ID)
		}
	}
	return ids, time.Time{}
}

// Retry requeues a lease whose revoke has failed.
func (c *Clock) Retry(id ID, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d := c.countdowns[id]; d != nil && d.heapIndex < 0 {
		d.heapDeadline = at
		heap.Push(&c.due, d)
		c.signal()
	}
}

const (
	// checkpointsPerTTL spaces the checkpoints of a long lease: 30 s for each hour.
	checkpointsPerTTL = 120
	// earlyStep, or a quarter of the time since Start if that is more, bounds that spacing. Otherwise a lease would never expire if
	// leaders changed more often than it is checkpointed.
	earlyStep = 10 * time.Minute
)

// Checkpoints lists the leases whose remaining TTL has dropped by at least step since it was last recorded, each with its current
// remaining TTL. most limits their number. A later renewal makes an entry stale, so the caller must clear the checkpoint before it
// acknowledges one, even if the checkpoint has not been applied yet.
//
// For a long lease the step grows to 1/120 of its TTL.
func (c *Clock) Checkpoints(now time.Time, step time.Duration, most int) []Lease {
	c.mu.Lock()
	defer c.mu.Unlock()
	var list []Lease
	longest := max(earlyStep, now.Sub(c.started)/4)
	for _, d := range c.countdowns {
		if len(list) == most {
			break
		}
		left := d.deadline.Sub(now)
		if left > 0 && seconds(d.Countdown())-left >= max(step, min(seconds(d.TTL)/checkpointsPerTTL, longest)) {
			list = append(list, Lease{ID: d.ID, TTL: d.TTL, RemainingTTL: int64((left + time.Second - 1) / time.Second)})
		}
	}
	return list
}

// Wake returns a channel that is signalled when the time that Expired returned may be out of date.
func (c *Clock) Wake() <-chan struct{} { return c.wake }

func (c *Clock) add(l Lease, deadline time.Time) {
	d := &countdown{Lease: l, deadline: deadline, heapDeadline: deadline, pausedBefore: c.pauses.settled}
	if c.running {
		d.origin = FromGrant
	}
	c.countdowns[l.ID] = d
	heap.Push(&c.due, d)
}

func (c *Clock) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (d *countdown) notifyRemoved() {
	if d.removed != nil {
		close(d.removed)
	}
}

// seconds converts a TTL to a duration. MaxTTL is close to the largest duration.
func seconds(ttl int64) time.Duration { return time.Duration(min(ttl, MaxTTL)) * time.Second }

// dueHeap is a min-heap ordered by heapDeadline.
type dueHeap []*countdown

func (h dueHeap) Len() int           { return len(h) }
func (h dueHeap) Less(i, j int) bool { return h[i].heapDeadline.Before(h[j].heapDeadline) }
func (h dueHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

// Push implements heap.Interface.
func (h *dueHeap) Push(x any) {
	d := x.(*countdown)
	d.heapIndex = len(*h)
	*h = append(*h, d)
}

// Pop implements heap.Interface.
func (h *dueHeap) Pop() any {
	last := len(*h) - 1
	d := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	d.heapIndex = -1
	return d
}
