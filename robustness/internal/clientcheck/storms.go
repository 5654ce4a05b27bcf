package clientcheck

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"quoin.dev/quoin/robustness/internal/relay"
)

// A storm is at least stormRetries failures of one request in a row, over at least a second, with a mean pause below stormPause. The
// pause of etcd's Go client averages 12 ms. The rate must also be stormFactor times the highest at which the request has succeeded,
// because a busy application has many failures without any retry.
const (
	stormRetries = 200
	stormPause   = 5 * time.Millisecond
	stormFactor  = 5
	// builtInRetries is how often that client repeats a request.
	builtInRetries = 100

	// connect is the method of an attempt to open a connection.
	connect       = "connection"
	noLeader      = "no leader"
	leaseNotFound = "requested lease not found"
	// redirect is the error with which quoin asks a client to try another member at once.
	redirect = "there is no connection available"
)

// rate counts events in each second.
type rate struct {
	second            time.Duration
	count, last, peak int // in that second, in the one before, and at most
}

func (r *rate) advance(now time.Duration) {
	switch second := now.Truncate(time.Second); second - r.second {
	case 0:
	case time.Second:
		r.second, r.count, r.last = second, 0, r.count
	default:
		r.second, r.count, r.last = second, 0, 0
	}
}

func (r *rate) add(now time.Duration) {
	r.advance(now)
	r.count++
	r.peak = max(r.peak, r.count)
}

// attempts are the outcomes of one operation.
type attempts struct {
	successes rate
	succeeded time.Duration
	// usual is the peak of successes before the first fault, and surged when they last rose far above it.
	usual  int
	surged time.Duration
	streak streak
}

// streak is a series of failures.
type streak struct {
	first, last time.Duration
	retries     int
	paused      time.Duration
	// concurrent means that attempts have overlapped.
	concurrent bool
	// waiting has the times of the failures that no attempt has followed yet.
	waiting []time.Duration
}

func (c *instance) attemptsOf(op operation) *attempts {
	if c.attempts[op] == nil {
		makeRoom(c, c.attempts, func(a *attempts) bool { return a.successes.peak < stormFactor })
		c.attempts[op] = new(attempts)
	}
	return c.attempts[op]
}

func (c *instance) succeeded(op operation) {
	a := c.attemptsOf(op)
	a.succeeded, a.streak = c.now, streak{}
	a.successes.add(c.now)
	c.requests.add(c.now)
	if len(c.faults) == 0 {
		a.usual = a.successes.peak
	}
	if !a.surging() {
		a.surged = c.now
	}
}

func (a *attempts) surging() bool {
	return a.usual > 0 && a.successes.last >= max(stormRetries, 4*stormFactor*a.usual)
}

// failed handles an attempt that was sent at a time, and has failed now.
func (c *instance) failed(op operation, sent time.Duration, reason string) {
	if reason == redirect {
		return
	}
	a := c.attemptsOf(op)
	s := &a.streak
	if s.first == 0 || sent-s.last > time.Second || len(s.waiting) == maxTracked {
		*s = streak{first: c.now}
	}
	if len(s.waiting) > 0 && s.waiting[0] <= sent {
		s.retries++
		s.paused += sent - s.waiting[0]
		s.waiting = s.waiting[1:]
	}
	s.concurrent = s.concurrent || sent < s.last
	s.last, s.waiting = c.now, append(s.waiting, c.now)
	if s.retries >= stormRetries && s.last-s.first >= time.Second {
		c.checkStreak(op, a, reason)
		*s = streak{first: c.now, last: c.now, waiting: s.waiting}
	}
}

func (c *instance) checkStreak(op operation, a *attempts, reason string) {
	s, usual, callers := a.streak, a.successes.peak, 1
	if u := c.usage["connections"]; op.method == connect && u != nil { // Each request or old connection may need a new one.
		usual, callers = c.requests.peak, max(u.peak, 1)
	}
	lasted, pause := s.last-s.first, s.paused/time.Duration(s.retries)
	perSecond := int(float64(s.retries) / lasted.Seconds())
	if pause*time.Duration(callers) >= stormPause || perSecond < stormFactor*usual {
		return
	}
	why := c.causeOf(reason)
	f := finding{
		rule: retryStorm, key: op.key, since: s.first, fault: cmp.Or(why.fault, c.faultAt(s.first)), root: why.root,
		evidence: fmt.Sprintf("from %s on, a %s was retried %d times in %s, with a mean pause of %s. Each attempt failed: %s.",
			seconds(s.first), op, s.retries, seconds(lasted), pause.Round(10*time.Microsecond), reason),
		remedy: "Back off exponentially between attempts, and do not repeat a request that cannot succeed.",
	}
	if s.concurrent && perSecond <= builtInRetries*usual {
		f.doubt = "The attempts overlap, so they may come from many callers that each back off."
	}
	if op.method == relay.Watch && strings.HasSuffix(reason, noLeader) && f.fault != nil && c.now <= c.lastHealed()+aftermath {
		f.doubt = "It may want to resume as soon as there is a leader, as kube-apiserver does to avoid a re-list."
	}
	c.record(f)
}

// busyLoops reports requests that succeed, but far more often than before the faults.
func (c *instance) busyLoops() (list []finding) {
	for op, a := range c.attempts {
		a.successes.advance(c.now)
		if a.surging() {
			list = append(list, finding{
				rule: retryStorm, key: op.key, since: a.surged, fault: c.faultAt(a.surged - aftermath),
				evidence: fmt.Sprintf("since %s, a %s is sent %d times a second. Before the faults, the peak was %d.",
					seconds(a.surged), op, a.successes.last, a.usual),
				remedy: "Check for a loop that reads from a closed watch or keepalive channel.",
				doubt:  "The requests succeed, so the application may just have more work.",
			})
		}
	}
	return list
}
