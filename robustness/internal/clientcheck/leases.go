package clientcheck

import (
	"cmp"
	"fmt"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/relay"
)

// jitter is how late a renewal or its response may be without a fault.
const jitter = time.Second

// lease is what clients have done with one.
type lease struct {
	id   int64
	lane *lane
	ttl  time.Duration
	// extended is when it was last granted or renewed, and interval the longest time between two undisturbed renewals.
	extended, interval time.Duration
	// first is when it was first granted or renewed.
	first time.Duration
	// sent is the time of the latest renewal, or 0.
	sent    time.Duration
	revoked bool
	// lock means that one of its keys may be a lock.
	lock bool
}

func leaseName(id int64) string { return fmt.Sprintf("lease %x", id) }

func (c *instance) lease(id int64) *lease {
	if c.leases[id] == nil {
		makeRoom(c, c.leases, func(l *lease) bool { return !l.held(c.now) })
		c.leases[id] = &lease{id: id, lane: c.newLane("")}
	}
	return c.leases[id]
}

// held reports whether a client keeps the lease alive.
func (l *lease) held(now time.Duration) bool {
	return l.sent != 0 && !l.revoked && now < l.extended+l.ttl
}

// due returns the time by which a holder that wants to keep the lease sends its next renewal.
func (l *lease) due() time.Duration { return l.extended + cmp.Or(l.interval, l.ttl/2) + jitter }

func (l *lease) extend(now time.Duration, ttlSeconds int64) {
	l.first = cmp.Or(l.first, now)
	l.extended, l.ttl = now, time.Duration(ttlSeconds)*time.Second
	l.lane.set(now, history.SpanActive, fmt.Sprintf("TTL %d s", ttlSeconds))
	l.lane.end(now + l.ttl)
}

func (c *instance) renewing(id int64) {
	l := c.lease(id)
	if l.sent != 0 && l.sent <= l.extended && c.lastHealed()+aftermath < l.extended {
		l.interval = max(l.interval, c.now-l.extended)
	}
	l.sent, l.lane.Name = c.now, cmp.Or(l.lane.Name, leaseName(id))
}

func (c *instance) renewed(r *pb.LeaseKeepAliveResponse) {
	l, op := c.lease(r.ID), operation{relay.KeepAlive, leaseName(r.ID)}
	if r.TTL <= 0 {
		c.failed(op, l.sent, leaseNotFound)
		c.thwarted(c.causeOf(leaseNotFound), renewals)
		return
	}
	c.succeeded(op)
	c.performed(renewals)
	l.extend(c.now, r.TTL)
}

func (c *instance) revoking(l *lease) {
	l.revoked = true
	l.lane.end(c.now)
}

// expiredBy returns the fault that was active when the holder was due to renew the lease, or nil.
func (c *instance) expiredBy(l *lease) *Fault {
	return c.latest(func(f *Fault) bool { return l.sent != 0 && f.overlaps(l.extended, l.due()) })
}
