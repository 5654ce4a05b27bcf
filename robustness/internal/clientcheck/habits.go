package clientcheck

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/quoin/robustness/history"
)

const (
	// An activity is regular after minRepeats successes. Those within burstTime count as one.
	minRepeats, burstTime = 3, 250 * time.Millisecond
	// If a family has more than maxFamily keys, or most are rare, one may recur by chance. It then needs oftenRepeats to be regular by itself.
	maxFamily, oftenRepeats = 8, 10
)

type verb int

const (
	reading verb = iota
	writing
	watching
	renewing
)

var verbs = [...]struct{ does, did string }{{"reads", "read"}, {"writes", "wrote"}, {"watches", "watched"}, {"keeps alive", "renewed"}}

// activity is a kind of request. Its key is that of the request, or the pattern of a family.
type activity struct {
	verb     verb
	key      string
	isFamily bool
}

// renewals is the one activity of all leases.
var renewals = activity{verb: renewing, isFamily: true}

// replaceIdentifiers replaces each part of a key that has a digit. Slashes, dots and colons separate the parts.
func replaceIdentifiers(key, with string) string {
	var b strings.Builder
	for key != "" {
		end := len(key)
		if i := strings.IndexAny(key, "/.:"); i >= 0 {
			end = max(i, 1)
		}
		if part := key[:end]; strings.ContainsAny(part, "0123456789") {
			b.WriteString(with)
		} else {
			b.WriteString(part)
		}
		key = key[end:]
	}
	return b.String()
}

// family returns the activity that also covers similar keys, such as "jobs/1/log" and "jobs/2/status".
func (a activity) family() activity {
	if a.isFamily {
		return a
	}
	if i := strings.LastIndexByte(a.key, '/'); i >= 0 {
		return activity{a.verb, replaceIdentifiers(a.key[:i+1], "*"), true}
	}
	pattern, _, _ := strings.Cut(a.outline().key, " ")
	return activity{a.verb, pattern, true}
}

// activitiesOf returns the writes that a request may make, or else its reads.
func activitiesOf(request proto.Message) []activity {
	var reads, writes []activity
	for op := range operations(request) {
		if _, isRead := op.(*pb.RangeRequest); isRead {
			reads = append(reads, activity{verb: reading, key: string(op.GetKey())})
		} else {
			writes = append(writes, activity{verb: writing, key: string(op.GetKey())})
		}
	}
	if len(writes) > 0 {
		return writes
	}
	return reads
}

// habit is the course of an activity.
type habit struct {
	// first and last are the times of its successes, and counted that of the latest among its repeats.
	first, last, counted time.Duration
	repeats              int
	// interval is the longest time between two successes before the first fault.
	interval time.Duration
	regular  bool
	// prefix is common to its keys, of which a family has size. uses counts all successes.
	prefix     string
	size, uses int
	failure    failure
	// operations has the kinds of request that have done it as their first read or write.
	operations map[Operation]bool
	lane       lane
}

// failure is the attempts since the last success that have failed for one reason.
type failure struct {
	cause
	first, last time.Duration
	count       int
}

// recurs reports whether the activity has gone on for a good part of a window that ends now, and still does.
func (h *habit) recurs(now, window time.Duration) bool {
	return h.repeats >= minRepeats && h.last-h.first >= window/3 && h.interval <= window/2 && now-h.last <= h.interval+jitter
}

// isRegular reports whether the activity is part of the routine. h may be nil.
func (h *habit) isRegular() bool { return h != nil && h.regular }

func (h *habit) subject(a activity) string {
	switch {
	case a == renewals:
		return "a lease"
	case h.size > 1:
		return "keys that start with " + quote(h.prefix)
	}
	return quote(h.prefix)
}

// habitsOf returns the habits of an activity's family and of the activity itself.
func (c *instance) habitsOf(a activity) []*habit {
	habits := c.routine.habits
	if len(habits) >= maxTracked { // Forgetting one can only hide a finding.
		maps.DeleteFunc(habits, func(_ activity, h *habit) bool { return h.repeats < minRepeats })
		maps.DeleteFunc(habits, func(_ activity, h *habit) bool { return !h.regular && len(habits) > maxTracked/2 })
	}
	family := habits[a.family()]
	if family == nil {
		family = &habit{prefix: a.key}
		habits[a.family()] = family
	}
	if a.isFamily {
		return []*habit{family}
	}
	if habits[a] == nil {
		habits[a] = &habit{prefix: a.key}
		family.size++
		for !strings.HasPrefix(a.key, family.prefix) {
			family.prefix = family.prefix[:len(family.prefix)-1]
		}
	}
	return []*habit{family, habits[a]}
}

// performed handles a success of an activity.
func (c *instance) performed(a activity) {
	for _, h := range c.habitsOf(a) {
		if h.regular && h.size <= 1 && a != renewals {
			what := fmt.Sprintf("the service %s %s again", verbs[a.verb].did, h.subject(a))
			c.recovered(quote(h.prefix), what, min(h.last+h.interval, c.now), h.failure.fault)
		}
		if len(c.faults) == 0 && h.last != 0 {
			h.interval = max(h.interval, c.now-h.last)
		}
		if h.last == 0 || c.now-h.counted >= burstTime {
			h.counted = c.now
			h.repeats++
		}
		h.lane.tick(c.now, 2*h.interval+jitter)
		h.first, h.last, h.uses, h.failure = cmp.Or(h.first, c.now), c.now, h.uses+1, failure{}
	}
}

// thwarted handles an attempt that has not succeeded.
func (c *instance) thwarted(why cause, activities ...activity) {
	for _, a := range activities {
		for _, h := range c.habitsOf(a) {
			if h.failure.what != why.what {
				h.failure = failure{cause: why, first: c.now}
			}
			if why != conflict {
				h.lane.set(c.now, history.SpanLost, why.what)
			}
			h.failure.last = c.now
			h.failure.count++
		}
	}
}

// conflict is the cause of a write that a transaction did not make.
var conflict = cause{what: "failed its comparison", remedy: "After a failed comparison, read the key again. A write whose response was lost may have committed."}

// completed handles the response to a read or a write.
func (c *instance) completed(request proto.Message, e effects) {
	fenced := false
	for _, a := range activitiesOf(request) {
		if a.verb == writing && !e.writes[a.key] {
			isRoutine := c.learned != 0 && c.routine.habits[a.family()].isRegular()
			fenced = fenced || isRoutine && !comparesKey(request, a.key)
			c.thwarted(conflict, a)
			if c.rewritten[a.key] && c.guarded[oneKey(a.key)] {
				c.spoiled = a.key
			}
		}
	}
	for key := range e.writes {
		delete(c.rewritten, key)
		c.performed(activity{verb: writing, key: key})
	}
	if len(e.writes) == 0 {
		for keys := range e.reads {
			// A regular write that is fenced off must not look like the beginning of a wait for the lock.
			if a := (activity{verb: reading, key: keys.start}); !fenced || c.routine.habits[a.family()].isRegular() {
				c.performed(a)
			}
		}
	}
	if done := e.done(); len(done) > 0 {
		for _, h := range c.habitsOf(done[0].activity) {
			if h.operations == nil {
				h.operations = map[Operation]bool{}
			}
			h.operations[done[0].Operation] = true
		}
	}
}

// stoppedRequests reports the regular activities that have not succeeded since the last fault, and the others that keep failing.
func (c *instance) stoppedRequests() (list []finding) {
	stopped := map[activity]*habit{}
	for a, h := range c.routine.habits {
		if c.hasStopped(a, h) {
			stopped[a] = h
		}
	}
	for a := range stopped {
		if !a.isFamily {
			delete(stopped, a.family()) // The key says more.
		}
	}
	for a, h := range stopped {
		list = append(list, c.explain(a, h))
	}
	return list
}

func (c *instance) hasStopped(a activity, h *habit) bool {
	f := h.failure
	if !h.regular {
		persistent := f.count >= minRepeats && f.last-f.first >= slowAfter && f.last > c.lastHealed()+aftermath && c.now-f.last < pollInterval
		return persistent && f.cause != conflict && (h.last != 0 || f.dead()) && (a != renewals || len(c.routine.keys) == 0)
	}
	return (!c.continues(h, h.interval) || f.count > 0 && f.cause != conflict) && !c.hasMovedOn(a, h) && !c.requestHasMoved(a, h)
}

// continues reports whether an activity has succeeded since the last fault, and as lately as an interval requires.
func (c *instance) continues(h *habit, interval time.Duration) bool {
	return h.last > c.lastHealed() && c.now-h.last <= 2*interval+jitter
}

// hasMovedOn reports whether a new activity has replaced a regular one, such as that for the next job, and still continues.
func (c *instance) hasMovedOn(a activity, h *habit) bool {
	for b, next := range c.routine.habits {
		isNew := b.verb == a.verb && b.isFamily == a.isFamily && !next.regular && next.first > h.first
		if isNew && c.continues(next, h.interval) && (next.repeats >= minRepeats || b.outline() == a.outline()) && c.succeeds(b, a) {
			return true
		}
	}
	return false
}

// isDue reports whether the application has had the time to repeat a regular activity since the last fault.
func (c *instance) isDue(h *habit) bool {
	return !h.regular || c.now-max(h.last, c.lastHealed()) >= 2*h.interval
}

func (c *instance) explain(a activity, h *habit) finding {
	failed := h.failure
	f := finding{
		rule: stoppedRequests, key: quote(h.prefix), since: h.last, fault: failed.fault, root: failed.root, remedy: failed.remedy,
		evidence: fmt.Sprintf("the service last %s %s at %s", verbs[a.verb].did, h.subject(a), seconds(h.last)),
	}
	if h.regular {
		f.evidence += ", although it did so regularly before"
	} else {
		f.since, f.evidence = failed.first, fmt.Sprintf("the service no longer %s %s", verbs[a.verb].does, h.subject(a))
	}
	f.fault = cmp.Or(f.fault, c.stoppedBy(cmp.Or(failed.first, h.last+h.interval+jitter)))
	switch {
	case failed.count == 0:
		f.evidence += ". No further attempt has reached the cluster."
		f.chosenBy = h.last + h.interval + jitter
	case failed.count == 1:
		f.evidence += fmt.Sprintf(". Its last attempt, at %s, %s.", seconds(failed.last), failed.what)
	default:
		f.evidence += fmt.Sprintf(". From %s to %s, each of %d attempts %s.", seconds(failed.first), seconds(failed.last), failed.count, failed.what)
	}
	if gaveUp := failed.count == 0 || c.now-failed.last > pollInterval/2 && !failed.dead(); gaveUp || f.remedy == "" {
		f.remedy = "Check that no error ends the loop that sends these requests, and that it reconnects."
	}
	if a == renewals {
		f.rule, f.key = lostRegistration, ""
	}
	if failed.dead() {
		f.rule = deadConnection
	}
	f.doubt = c.habitDoubt(a, h)
	return f
}

// habitDoubt returns why the application may be right not to repeat an activity, or "".
func (c *instance) habitDoubt(a activity, h *habit) string {
	switch {
	case !h.regular && c.routine.succeeded > h.failure.last && c.now-h.failure.last > slowAfter:
		return "Other requests succeed, so it may no longer need this one."
	case !c.isDue(h):
		return "Its next request may not be due yet."
	case a.verb == writing && h.failure.count == 0 && c.routine.keys[h.prefix]:
		return "A lease keeps this key alive, so the service may write it only when its value changes."
	case h.regular && c.lockPassed(max(h.last, h.failure.last), 2*h.interval):
		return "A lock has passed to another holder, and this may be the work of the former one."
	}
	return ""
}
