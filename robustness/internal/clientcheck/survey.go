package clientcheck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Routine describes what the application does regularly, so that the lab can aim its faults.
type Routine struct {
	// Text is a clause such as `regularly reads "a"`, or "".
	Text     string
	Requests []Request
	Watches  int
	// Leases have the same order in each start of the application, with the locks first.
	Leases []Lease
	// HoldsLock means that it keeps a key alive that it has acquired with a comparison.
	HoldsLock bool
	// Ahead names a watch that waits for a revision which the cluster has not reached, or is empty.
	Ahead string
	// Period is the longest interval of a request.
	Period time.Duration
	// Startup is how long after its first request the application last did something that is no part of the routine.
	Startup time.Duration
}

// Lease is one that the application keeps alive.
type Lease struct {
	// ID is 0 if the leases come and go.
	ID int64
	// Key is its oldest key, if it has one.
	Key string
	// Rewritten means that the application does not renew it, but keeps putting the key with a new one.
	Rewritten bool

	instance     int
	lock         bool
	ttl, created time.Duration
}

// compare uses the time only as a last resort, because independent parts of an application start in any order.
func (l Lease) compare(other Lease) int {
	return cmp.Or(cmp.Compare(last(!l.lock), last(!other.lock)), cmp.Compare(l.instance, other.instance),
		cmp.Compare(last(l.Rewritten), last(other.Rewritten)), cmp.Compare(l.ttl, other.ttl),
		cmp.Compare(activity{key: l.Key}.outline().key, activity{key: other.Key}.outline().key), cmp.Compare(l.created, other.created))
}

// Resembles reports whether two routines have as many parts of each kind. Their names may differ.
func (r Routine) Resembles(other Routine) bool {
	sameKind := func(a, b Request) bool { return a.Operation == b.Operation }
	return r.Watches == other.Watches && len(r.Leases) == len(other.Leases) && slices.EqualFunc(r.Requests, other.Requests, sameKind)
}

// Lacks reports whether the routine misses a kind of part that another one has.
func (r Routine) Lacks(other Routine) bool {
	missing := func(wanted Request) bool {
		_, ok := r.Counterpart(other, wanted)
		return !ok
	}
	return r.Watches == 0 && other.Watches > 0 || len(r.Leases) < len(other.Leases) || slices.ContainsFunc(other.Requests, missing)
}

// Learn fixes the routine. Call it just before the first fault.
func (c *Checker) Learn() Routine {
	defer c.lock()()
	r := c.describe()
	c.learned = cmp.Or(c.learned, c.now)
	c.shareIntervals()
	return r
}

// shareIntervals lets each instance repeat a request as rarely as any other does, since it may take over the role of that one.
func (c *Checker) shareIntervals() {
	for _, one := range c.instances {
		for other := range one.others() {
			for _, a := range one.distinctRequests() {
				if h, theirs := one.routine.habits[a], other.routine.habits[a]; theirs.isRegular() {
					h.interval = max(h.interval, theirs.interval)
				}
			}
		}
	}
}

// Routine returns the routine with its current leases. Before Learn, it is that of the traffic up to now.
func (c *Checker) Routine() Routine {
	defer c.lock()()
	return c.describe()
}

func (c *Checker) describe() (r Routine) {
	var clauses []string
	for _, one := range c.instances {
		if c.learned == 0 {
			one.survey()
		}
		if clause := one.clause(); clause != "" && one.alone() {
			clauses = append(clauses, clause)
		} else if clause != "" {
			clauses = append(clauses, fmt.Sprintf("%s (instance %d)", clause, one.number))
		}
		one.addTo(&r)
	}
	r.Text = strings.Join(clauses, ", and ")
	slices.SortFunc(r.Requests, Request.compare)
	r.Requests = slices.Compact(r.Requests)
	twins := map[activity]int{}
	for _, one := range r.Requests {
		twins[one.activity.outline()]++
	}
	for i, one := range r.Requests {
		r.Requests[i].anyName = twins[one.activity.outline()] == 1
	}
	slices.SortStableFunc(r.Leases, Lease.compare)
	return r
}

func (c *instance) clause() string {
	subjects := map[verb][]string{}
	for keys := range c.routine.watches {
		subjects[watching] = append(subjects[watching], keys.String())
	}
	for key := range c.routine.keys {
		subjects[renewing] = append(subjects[renewing], quote(key))
	}
	for _, a := range append(c.distinctRequests(), renewals) {
		if h := c.routine.habits[a]; h.isRegular() {
			subjects[a.verb] = append(subjects[a.verb], h.subject(a))
		}
	}
	var clauses []string
	for _, v := range slices.Sorted(maps.Keys(subjects)) {
		clauses = append(clauses, verbs[v].does+" "+enumerate(slices.Compact(slices.Sorted(slices.Values(subjects[v])))))
	}
	if len(clauses) == 0 {
		return ""
	}
	return "regularly " + strings.Join(clauses, "; ")
}

func (c *instance) addTo(r *Routine) {
	for _, a := range c.distinctRequests() {
		h := c.routine.habits[a]
		r.Period = max(r.Period, h.interval)
		for op := range h.operations {
			r.Requests = append(r.Requests, Request{Operation: op, activity: a})
		}
	}
	r.Watches += len(c.routine.watches)
	r.Leases = append(r.Leases, c.regularLeases()...)
	r.HoldsLock = r.HoldsLock || len(c.routine.tenures) > 0
	for a, h := range c.routine.habits {
		if a != renewals && !h.regular && c.countsByItself(a, h) {
			r.Startup = max(r.Startup, h.last-c.routine.began)
		}
	}
	for _, w := range c.watches {
		if !c.isRegular(w) {
			r.Startup = max(r.Startup, w.closed-c.routine.began)
		} else if w.awaited > max(c.store.revision, 1)+1 {
			r.Ahead = fmt.Sprintf("%s from revision %d", w.keys, w.awaited)
		}
	}
}

// distinctRequests returns the regular reads and writes. A family stands for its keys that come and go, such as that of the current job,
// and is left out if it has none.
func (c *instance) distinctRequests() []activity {
	passing, lasting := map[activity]bool{}, map[activity]int{}
	for a, h := range c.routine.habits {
		if !a.isFamily && !h.regular && c.routine.habits[a.family()].isRegular() {
			passing[a.outline()] = true
		}
	}
	list := c.sortedRequests(func(a activity, h *habit) bool { return h.regular && (a.isFamily || !passing[a.outline()]) })
	for _, a := range list {
		if !a.isFamily {
			lasting[a.family()]++
		}
	}
	return slices.DeleteFunc(list, func(a activity) bool { return lasting[a] > 0 && c.routine.habits[a].size-lasting[a] < minRepeats })
}

func (c *instance) sortedRequests(selects func(activity, *habit) bool) (list []activity) {
	for a, h := range c.routine.habits {
		if a != renewals && selects(a, h) {
			list = append(list, a)
		}
	}
	slices.SortFunc(list, func(a, b activity) int { return cmp.Or(cmp.Compare(a.verb, b.verb), cmp.Compare(a.key, b.key)) })
	return list
}

// regularLeases returns the leases of the routine's keys, and those that have lasted without such a key.
func (c *instance) regularLeases() (list []Lease) {
	add := func(l *lease, one Lease) {
		if !slices.ContainsFunc(list, func(other Lease) bool { return other.ID == l.id }) && len(list) < maxOpen {
			one.ID, one.instance, one.lock, one.ttl = l.id, c.number, l.lock, l.ttl
			list = append(list, one)
		}
	}
	byAge := func(a, b *registration) int {
		return cmp.Or(cmp.Compare(a.created, b.created), cmp.Compare(a.key, b.key))
	}
	for _, r := range slices.SortedFunc(maps.Values(c.registrations), byAge) {
		rewritten := r.exists() && r.lease.sent == 0 && c.routine.habits[activity{verb: writing, key: r.key}].isRegular() && r.leased > r.created
		if rewritten || r.exists() && c.routine.keys[r.key] {
			add(r.lease, Lease{Key: r.key, Rewritten: rewritten, created: r.created})
		}
	}
	window := cmp.Or(c.learned, c.now) - c.routine.began
	for _, id := range slices.Sorted(maps.Keys(c.leases)) {
		if l := c.leases[id]; l.held(c.now) && c.now-l.first >= window/2 {
			add(l, Lease{created: l.first})
		}
	}
	if len(list) == 0 && c.routine.habits[renewals].isRegular() {
		list = []Lease{{instance: c.number}}
	}
	return list
}

// Successor returns the youngest lease that an instance renews in place of one that it has let go, and reports whether there is one.
func (c *Checker) Successor(former Lease) (next Lease, ok bool) {
	defer c.lock()()
	one := c.instances[max(former.instance-1, 0)]
	for id, l := range one.leases {
		if l.held(c.now) && l.ttl == former.ttl && id != former.ID && (!ok || l.first > next.created) {
			next, ok = Lease{ID: id, instance: former.instance, ttl: l.ttl, created: l.first}, true
		}
	}
	return next, ok
}

// LearnFactor times the argument of Learning is enough to learn whatever began within it.
const LearnFactor = minRepeats

// Learning reports whether something that began within a time of an instance's first request may still turn out to be regular, because
// its repetition is not overdue.
func (c *Checker) Learning(within time.Duration) bool {
	defer c.lock()()
	return slices.ContainsFunc(c.instances, func(one *instance) bool {
		one.survey()
		return one.learning(within)
	})
}

func (c *instance) learning(within time.Duration) bool {
	beganBy := c.routine.began + within
	for a, h := range c.routine.habits {
		interval := h.interval
		if h.repeats == 1 { // It may be driven by a ticker.
			interval = h.first - c.routine.began
		}
		candidate := a != renewals && !h.regular && h.first != 0 && h.first <= beganBy && c.countsByItself(a, h)
		if candidate && c.now <= h.last+interval*3/2+jitter {
			return true
		}
	}
	for _, w := range c.watches {
		if w.live > 0 && w.first <= beganBy && !c.isRegular(w) {
			return true
		}
	}
	// Clients renew within two thirds of a TTL. A far longer one only limits the life of some data.
	awaitsRenewal := func(l *lease) bool {
		due := l.ttl * 2 / 3
		return l.sent == 0 && !l.revoked && l.first <= beganBy && due <= LearnFactor*2*within && c.now < l.first+due+jitter
	}
	for _, l := range c.leases {
		if len(c.leases) == 1 && len(c.registrations) == 0 && awaitsRenewal(l) { // a session that has no key yet
			return true
		}
	}
	return c.anyRegistration(func(r *registration) bool {
		candidate := r.exists() && r.leased <= beganBy && !c.routine.keys[r.key]
		return candidate && (r.lease.held(c.now) || awaitsRenewal(r.lease))
	})
}
