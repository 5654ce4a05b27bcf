package clientcheck

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/quoin/robustness/history"
)

const registrationRemedy = "When the renewals of a lease end or fail, grant a new lease, put the key again, and keep that lease alive."

// registration is a key that has or had a lease.
type registration struct {
	key   string
	lease *lease // nil until the key exists
	value uint32 // a hash
	// plain means that a client has put it without comparing it or another lock, which no lock does.
	plain bool
	// created is when the key first existed, leased since when it has had its lease, and deleting when a client last requested its deletion.
	created, leased, deleting time.Duration
	// deleted is when the key was deleted, or 0 while it exists.
	deleted time.Duration
	fault   *Fault // the cause of the latest loss
	waited  bool   // for a lock, when it was deleted
	// unleased means that the key was lost because it was written without a lease.
	unleased bool
	// revision is that at which it last appeared, which orders the entries of a queue.
	revision int64
}

func hash(value []byte) uint32 { return crc32.ChecksumIEEE(value) }

func (r *registration) exists() bool { return r.lease != nil && r.deleted == 0 }

func (r *registration) activity() activity { return activity{verb: renewing, key: r.key} }

func (r *registration) resembles(other *registration) bool {
	return r.plain == other.plain && r.activity().family() == other.activity().family()
}

// inQueue reports whether the key is an entry of etcd's locks or elections, which are named after their leases. r may be nil.
func (r *registration) inQueue() bool {
	if r == nil || r.lease == nil || r.plain {
		return false
	}
	return strings.HasSuffix(r.key, fmt.Sprintf("%x", r.lease.id)) || strings.HasSuffix(r.key, fmt.Sprint("/", r.lease.id))
}

// isQueueEntry reports whether a range is one key, which any instance has put into a queue.
func (c *Checker) isQueueEntry(keys keyRange) bool {
	return keys.single() && slices.ContainsFunc(c.instances, func(one *instance) bool { return one.registrations[keys.start].inQueue() })
}

func (c *instance) registration(key string) *registration {
	if c.registrations[key] == nil {
		makeRoom(c, c.registrations, func(r *registration) bool { return !r.exists() || r.lease.sent == 0 })
		c.registrations[key] = &registration{key: key}
	}
	return c.registrations[key]
}

// requested notes what an operation reveals about the purpose of keys, whether or not it succeeds.
func (c *instance) requested(op keyed, conditions []*pb.Compare) {
	switch op := op.(type) {
	case *pb.PutRequest:
		locks := func(comparison *pb.Compare) bool {
			other := c.registrations[string(comparison.Key)]
			return rangeOf(comparison).contains(string(op.Key)) || other != nil && other.exists() && other.lease.lock
		}
		if op.Lease != 0 && !slices.ContainsFunc(conditions, locks) {
			c.registration(string(op.Key)).plain = true
		}
	case *pb.DeleteRangeRequest:
		c.eachRegistration(rangeOf(op), func(r *registration) { r.deleting = c.now })
	case *pb.RangeRequest:
		if op.SortTarget == pb.RangeRequest_CREATE && op.Limit == 1 { // A contender looks for the holder.
			c.eachRegistration(rangeOf(op), func(r *registration) { r.lease.lock = true })
		}
	}
}

// eachRegistration visits those in a range that exist or have existed.
func (c *instance) eachRegistration(keys keyRange, visit func(*registration)) {
	candidates := c.registrations
	if keys.single() {
		candidates = map[string]*registration{keys.start: c.registrations[keys.start]}
	}
	for key, r := range candidates {
		if r != nil && r.lease != nil && keys.contains(key) {
			visit(r)
		}
	}
}

func (c *instance) keyWritten(kv *mvccpb.KeyValue) {
	key := string(kv.Key)
	if r := c.registrations[key]; r != nil && r.exists() && r.lease.id == kv.Lease && r.value == hash(kv.Value) {
		return // It may be the lab's write.
	}
	if kv.Lease != 0 && c.leases[kv.Lease] == nil && !c.alone() { // The lease belongs to another instance.
		if r := c.registrations[key]; r != nil && r.exists() {
			delete(c.registrations, key)
			delete(c.routine.keys, key)
		}
		return
	}
	if r := c.registrations[key]; kv.Lease == 0 && r != nil && r.lease != nil && c.routine.keys[key] && len(c.faults) > 0 {
		c.leaseOmitted(r)
		return
	}
	if r := c.predecessor(key, kv.Lease != 0); r != nil {
		delete(c.lost, r)
		c.inherit(r, key)
		r.lease.lane.end(c.now)
		if r.plain {
			c.recovered(quote(r.key), fmt.Sprintf("the key %s was registered again", quote(r.key)), r.deleted, r.fault)
		}
	}
	if kv.Lease == 0 {
		delete(c.registrations, key)
		return
	}
	r := c.registration(key)
	if r.created == 0 {
		r.created = c.now
	}
	if c.routine.contended && c.routine.keys[key] && r.deleted != 0 && r.lease.lock && r.value != hash(kv.Value) {
		c.handOver(r.lease)
	}
	if !r.exists() {
		r.revision = kv.ModRevision
	}
	if !r.exists() || r.lease.id != kv.Lease {
		r.leased = c.now
	}
	r.lease, r.value, r.deleted, r.deleting, r.unleased = c.lease(kv.Lease), hash(kv.Value), 0, 0, false
	r.lease.lock = r.lease.lock || !r.plain
	r.lease.lane.Name = "lease of " + quote(key)
}

// leaseOmitted handles a key of the routine that was written without a lease. It is lost until it has one again.
func (c *instance) leaseOmitted(r *registration) {
	if !r.unleased {
		r.unleased, r.deleted, r.fault = true, c.now, c.stoppedBy(c.now)
		r.lease.lane.set(c.now, history.SpanLost, "written without a lease")
	}
	c.lost[r] = true
}

// predecessor returns the lost registration that a key brings back, or nil. Of several similar ones, that is a waiter, since a holder need not return.
func (c *instance) predecessor(key string, leased bool) (found *registration) {
	for r := range c.lost {
		if r.key == key {
			return r
		}
		if leased && c.registration(key).created == 0 && c.registration(key).resembles(r) && (found == nil || r.waited) {
			found = r
		}
	}
	return found
}

func (c *instance) keyDeleted(key string) {
	r := c.registrations[key]
	if r == nil || !r.exists() {
		return
	}
	l := r.lease
	r.deleted = c.now
	regular, expired := c.routine.keys[key], c.now >= l.extended+l.ttl-jitter
	if !expired && !regular {
		return
	}
	if l.sent != 0 { // Otherwise the key may have come back after a loss, but without renewals.
		r.fault = c.expiredBy(l)
	}
	if regular {
		r.fault = cmp.Or(r.fault, c.stoppedBy(min(l.due(), c.now)))
	}
	r.waited = r.inQueue() && c.anyRegistration(func(other *registration) bool { return r.precedes(other) && other.created < r.created })
	if regular && c.routine.contended && r.inQueue() && !r.waited {
		c.handOver(l)
	}
	for _, other := range c.registrations {
		if other.created > max(l.extended, r.created) && other.lease != l && r.precedes(other) && !c.routine.keys[other.key] {
			c.inherit(r, other.key)
			return
		}
	}
	if r.fault != nil && len(c.lost) < maxOpen {
		c.lost[r] = true
		if !r.inQueue() {
			l.lane.set(c.now, history.SpanLost, "expired")
		}
	}
}

// precedes reports whether other can take over a lock from r.
func (r *registration) precedes(other *registration) bool {
	return other.exists() && other.resembles(r)
}

// inherit makes a key part of the routine in place of a registration that it replaces.
func (c *instance) inherit(r *registration, key string) {
	if c.routine.keys[r.key] {
		delete(c.routine.keys, r.key)
		c.routine.keys[key] = true
	}
}

func (c *instance) anyRegistration(matches func(*registration) bool) bool {
	for _, r := range c.registrations {
		if matches(r) {
			return true
		}
	}
	return false
}

// isExpiring reports whether a key of the routine may be about to be lost, because its renewals have not resumed after a fault.
func (c *instance) isExpiring(r *registration) bool {
	resumed := r.exists() && r.lease.sent != 0 && r.lease.extended > c.lastHealed() && c.now <= r.lease.due()
	return c.routine.keys[r.key] && r.exists() && !resumed
}

// lockChanged reports whether a lock has passed to another holder at about a time, or has expired and has not been taken again.
// Among several instances, the lab sees instead where the work has moved.
func (c *instance) lockChanged(since time.Duration) bool {
	for r := range c.lost {
		if c.alone() && r.lease.lock && r.deleted >= since {
			return true
		}
	}
	return c.lockPassed(since, 0)
}

// handover lasts from the last renewal of a lock until it has passed to another holder.
type handover struct{ from, to time.Duration }

func (c *instance) handOver(l *lease) {
	earlier := c.routine.handovers
	c.routine.handovers = append(earlier[max(0, len(earlier)-maxOpen):], handover{l.extended, c.now})
}

// lockPassed reports whether a handover explains that something with an interval has last happened at a time.
func (c *instance) lockPassed(last, interval time.Duration) bool {
	return slices.ContainsFunc(c.routine.handovers, func(h handover) bool { return h.from-interval-aftermath <= last && last <= h.to+pollInterval/2 })
}

func (c *instance) lostRegistrations() (list []finding) {
	for r := range c.lost {
		replaces := func(other *registration) bool {
			isNew := other.created > max(r.created, c.learned) && other.plain == r.plain && !c.routine.keys[other.key]
			return isNew && other.exists() && other.lease.held(c.now) && c.succeeds(other.activity(), r.activity())
		}
		if r.inQueue() && (!c.routine.keys[r.key] || c.isFull(r)) || c.anyRegistration(replaces) || c.keyHasMoved(r) {
			continue
		}
		how, outcome, remedy := "expired with "+leaseName(r.lease.id), "was never registered again", registrationRemedy
		if r.deleted < r.lease.extended+r.lease.ttl-jitter {
			how = "was deleted"
		}
		if r.waited {
			outcome, remedy = "the candidate never queued again", "Stop waiting when the session ends, and campaign again with a new one."
		} else if r.lease.lock {
			outcome = "its holder never took the lock again"
		}
		if r.unleased {
			how, outcome = "was written without its lease", "so it would outlive the service"
		}
		list = append(list, finding{
			rule: lostRegistration, key: quote(r.key), since: r.deleted, fault: r.fault, doubt: c.registrationDoubt(r),
			evidence: fmt.Sprintf("the key %s %s at %s, and %s.", quote(r.key), how, seconds(r.deleted), outcome), remedy: remedy,
		})
	}
	return list
}

// isFull reports whether the queue of an entry has as many candidates as in the routine. Their keys do not tell who has replaced whom.
func (c *instance) isFull(r *registration) bool {
	missing := 0
	for key, other := range c.registrations {
		if other.resembles(r) && c.routine.keys[key] {
			missing++
		}
		if r.precedes(other) && other.lease.held(c.now) {
			missing--
		}
	}
	return missing <= 0
}

// registrationDoubt returns why the application may be right not to register a key again, or "".
func (c *instance) registrationDoubt(r *registration) string {
	regular := c.routine.keys[r.key]
	switch {
	case r.unleased:
	case r.lease.lock && (!regular || !r.waited && c.anyRegistration(r.precedes)):
		return "The lease may belong to a lock, which its former holder need not take again."
	case (!regular || c.faultAt(r.deleted) == nil && c.expiredBy(r.lease) == nil) && (r.lease.revoked || r.deleting != 0):
		return "The client also tried to remove the key, and may no longer need it."
	case !regular && (c.learned != 0 || r.lease.sent <= r.lease.extended):
		return notRoutineDoubt
	}
	return ""
}
