package clientcheck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// routine is what an instance did regularly before the first fault. It must do all of that again, also after a restart.
type routine struct {
	// began is the time of its first successful request, and succeeded that of its last.
	began, succeeded time.Duration
	habits           map[activity]*habit
	// seen has the outline of everything that it did meanwhile, regularly or not.
	seen map[activity]bool
	// words has all words of those.
	words map[string]bool
	// watches has the ranges that it kept watching, and keys those that it kept alive.
	watches map[keyRange]usualWatch
	keys    map[string]bool
	// tenures has the locks among those keys that it held.
	tenures []*tenure
	// contended means that it is alone, and that one of its clients wants a lock of another. handovers has the latest times at which that
	// client got it.
	contended bool
	handovers []handover
}

// usualWatch describes a watch of the routine.
type usualWatch struct {
	// inLoop means that its watchers come and go, and watchers counts those that last.
	inLoop   bool
	watchers int
	// hasParts means that there were also watches on some of its keys.
	hasParts bool
}

func newRoutine() routine { return routine{habits: map[activity]*habit{}} }

// maxListed bounds the keys that a sentence names.
const maxListed = 3

// survey derives the routine from the traffic up to now.
func (c *instance) survey() {
	r := &c.routine
	r.seen, r.watches, r.keys, r.tenures = map[activity]bool{}, map[keyRange]usualWatch{}, map[string]bool{}, nil
	window := c.now - r.began
	c.surveyWatches(window)
	for key, k := range c.registrations {
		r.seen[k.activity().outline()] = true
		if k.exists() && k.lease.held(c.now) && c.now-k.leased >= window/2 && len(r.keys) < maxOpen {
			r.keys[key] = true
			if c.holds(k) {
				r.tenures = append(r.tenures, &tenure{lock: *k, late: map[activity]*lateness{}})
			}
		}
	}
	for a, h := range r.habits {
		r.seen[a.outline()] = true
		h.regular = h.recurs(c.now, window) && c.countsByItself(a, h)
		if a == renewals && len(r.keys) > 0 { // The keys tell the leases apart.
			h.regular = false
		}
	}
	r.words = map[string]bool{}
	for a := range r.seen {
		for _, word := range a.words() {
			r.words[word] = true
		}
	}
	r.contended = c.alone() && c.anyRegistration(func(k *registration) bool { return r.keys[k.key] && c.isContended(k) })
	c.sampleUsage()
}

func (c *instance) surveyWatches(window time.Duration) {
	lasting := map[*watch]int{}
	for _, n := range c.conns {
		for _, k := range n.calls {
			for _, w := range k.watchers {
				if c.now-w.sent >= window/2 && !k.hasDeadline {
					lasting[w.watch]++
				}
			}
		}
	}
	r := &c.routine
	for keys, w := range c.watches {
		r.seen[w.activity().outline()] = true
		if w.first != 0 && c.now-w.first >= window/2 && (w.live > 0 || c.now-w.closed < jitter) && len(r.watches) < maxOpen {
			usual := usualWatch{inLoop: w.closed != 0, watchers: lasting[w]}
			for part := range c.watches {
				usual.hasParts = usual.hasParts || part != keys && keys.covers(part)
			}
			r.watches[keys] = usual
			w.queued = c.isQueueEntry(keys)
		}
	}
}

// countsByItself reports whether an activity is a family, or a key that does not just recur by chance within its family.
func (c *instance) countsByItself(a activity, h *habit) bool {
	family := c.routine.habits[a.family()]
	fixedKeys := family != nil && family.size <= maxFamily && family.uses >= minRepeats*family.size
	return a.isFamily || h.repeats >= oftenRepeats || fixedKeys
}

// isContended reports whether a key is a lock for which a client queues, waits, polls or competes.
func (c *instance) isContended(k *registration) bool {
	if k.inQueue() {
		return c.anyRegistration(func(other *registration) bool { return other != k && k.precedes(other) })
	}
	_, watched := c.routine.watches[oneKey(k.key)]
	polls, writes := c.routine.habits[activity{verb: reading, key: k.key}], c.routine.habits[activity{verb: writing, key: k.key}]
	return k.lease.lock && (watched || polls.isRegular() || writes != nil && writes.failure.cause == conflict)
}

// carryOver returns the state of a new process, which has to take over the watches and the keys of the routine.
func (c *instance) carryOver() process {
	next := newProcess()
	for keys, w := range c.watches {
		if c.isRegular(w) {
			if w.open > 0 || w.interruption != nil {
				w.closed = c.now
			}
			next.watches[keys] = &watch{keys: keys, lane: w.lane, queued: w.queued, closed: w.closed}
		}
	}
	for key, r := range c.registrations {
		if c.routine.keys[key] && r.lease != nil {
			next.registrations[key], next.leases[r.lease.id] = r, r.lease
			if c.lost[r] {
				next.lost[r] = true
			}
		}
	}
	return next
}

func enumerate(items []string) string {
	if len(items) > maxListed {
		items = append(items[:maxListed:maxListed], fmt.Sprint(len(items)-maxListed, " more"))
	}
	if n := len(items) - 1; n > 0 {
		return strings.Join(items[:n], ", ") + " and " + items[n]
	}
	return items[0]
}

// lastHealed returns when the last fault was healed: 0 before the first one, and the present while one is active.
func (c *Checker) lastHealed() time.Duration {
	if len(c.faults) == 0 {
		return 0
	}
	return cmp.Or(c.faults[len(c.faults)-1].healed, c.now)
}

// stoppedBy returns the fault to blame for something that did not happen when it was due, or nil before the first fault.
func (c *Checker) stoppedBy(due time.Duration) *Fault {
	if len(c.faults) == 0 {
		return nil
	}
	return cmp.Or(c.latest(func(f *Fault) bool { return f.began <= due }), c.faults[0])
}

// Started reports whether a request of an instance has succeeded, other than one of a command-line tool.
func (c *Checker) Started(instance int) bool {
	defer c.lock()()
	return c.instances[instance].lastSuccess() != 0
}

// lastSuccess returns when a request of the application itself last succeeded, or 0.
func (c *instance) lastSuccess() time.Duration {
	last := c.routine.succeeded
	for _, n := range c.conns {
		if n.lonePut != 0 && c.now-n.lonePut > jitter {
			last = max(last, n.lonePut)
		}
	}
	return last
}

// Idle reports whether nothing shows that some instance has used the cluster since the last fault. A finding that is ignored excuses that.
func (c *Checker) Idle() bool {
	defer c.lock()()
	return slices.ContainsFunc(c.instances, (*instance).idle)
}

func (c *instance) idle() bool {
	for _, w := range c.watches {
		if w.live > 0 {
			return false
		}
	}
	return c.blind == "" && c.lastSuccess() <= c.lastHealed() && !slices.ContainsFunc(c.unrecovered(), c.policy.Ignore.match)
}

// Undecided returns what may still become a finding by time alone, such as a key that is about to expire, or "".
func (c *Checker) Undecided() string {
	defer c.lock()()
	for _, one := range c.instances {
		if what := one.undecided(); what != "" && one.alone() {
			return what
		} else if what != "" {
			return fmt.Sprintf("%s in instance %d", what, one.number)
		}
	}
	return ""
}

func (c *instance) undecided() string {
	for a, h := range c.routine.habits {
		failing := h.last != 0 && h.failure.last > c.lastHealed() && c.now-h.failure.last < pollInterval && h.failure.cause != conflict
		pending := failing && h.failure.count < minRepeats && a != renewals || c.hasStopped(a, h) && !c.isDue(h)
		if pending && !c.policy.Ignore.match(c.explain(a, h)) {
			return "the next request for " + h.subject(a)
		}
	}
	for _, n := range c.conns {
		if n.silence.suspect(c.now) {
			return "the end of a dead connection to " + n.member
		}
	}
	for _, r := range c.registrations {
		if c.isExpiring(r) {
			return "the next renewal of " + quote(r.key)
		}
	}
	if slices.ContainsFunc(c.routine.tenures, c.maySplit) {
		return "the last write of the former leader"
	}
	return ""
}
