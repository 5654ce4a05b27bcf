package clientcheck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"quoin.dev/quoin/robustness/history"
)

const (
	// stableAfter is how long a new watcher must last to count. A server first confirms one at a compacted revision, and then cancels it.
	stableAfter = 2 * time.Second
	// pollInterval is the longest time between two attempts of an application that has not given up.
	pollInterval = time.Minute

	compacted       = "required revision has been compacted"
	deadlineDoubt   = "It had a deadline, so the client meant to end it."
	lockDoubt       = "A lock was also lost, and the application may need the watch only while it holds that."
	notRoutineDoubt = "It is no part of the routine, so the application may no longer need it."
	resumeRemedy    = "When a watch ends, watch again from the revision after the last event."
)

// cause is why a watch or a request ended.
type cause struct {
	// what completes "the watch" or "the request". remedy is empty if only the usual one applies.
	what, remedy string
	fault        *Fault
	// root is that of the finding.
	root string
}

const deadRoot = "dead connection"

func (why cause) dead() bool { return why.root == deadRoot }

// causeOf explains an error of the server.
func (c *instance) causeOf(reason string) cause {
	why := cause{what: fmt.Sprintf("ended with %q", reason), fault: c.faultAt(c.now)}
	switch {
	case strings.Contains(reason, compacted):
		why.what, why.remedy = "was canceled by a compaction", "After a compaction, list the keys again and watch from that revision."
		why.root, why.fault = compacted, c.latest(func(f *Fault) bool { return f.Compacts })
	case strings.Contains(reason, "invalid auth token"):
		why.remedy = "When a token is rejected, authenticate again, and open new streams."
		why.root, why.fault = "token", c.latest(func(f *Fault) bool { return f.ExpiresTokens })
	case strings.Contains(reason, leaseNotFound):
		why.remedy = registrationRemedy
		if len(c.lost) > 0 {
			why.fault = slices.MaxFunc(slices.Collect(maps.Keys(c.lost)), func(a, b *registration) int { return cmp.Compare(a.deleted, b.deleted) }).fault
		}
	case strings.Contains(reason, "permission denied"), strings.Contains(reason, "user name is empty"), strings.HasPrefix(reason, "mvcc: "):
		why.remedy, why.fault = "Correct the request or its credentials.", nil
	}
	return why
}

// interruption lasts from the loss of a watcher until another one works.
type interruption struct {
	cause // the latest one
	// since is the time of the first loss, and at that of the first one with the current cause.
	since, at time.Duration
	// retries counts the later watchers that ended for the same cause, the last one at retried.
	retries int
	retried time.Duration
	// resumed is when a watcher was created that is not yet stable.
	resumed time.Duration
	// closed means that the client has closed the last watcher before it worked again.
	closed bool
}

// waits reports whether the client still expects events on a dead connection.
func (i *interruption) waits() bool { return i.dead() && !i.closed }

func (c *instance) interrupt(w *watcher, why cause) {
	c.settle(w.watch)
	w.mute(c.now)
	switch i := w.interruption; {
	case i == nil:
		w.interruption = &interruption{cause: why, since: c.now, at: c.now}
	case i.what != why.what:
		w.interruption = &interruption{cause: why, since: i.since, at: c.now}
	default:
		i.resumed, i.closed = 0, false
		if w.sent > i.at {
			i.retries, i.retried = i.retries+1, c.now
		}
	}
	w.queued = w.queued || c.isQueueEntry(w.keys)
	if len(c.interrupted) < maxOpen {
		c.interrupted[w.watch] = true
	}
	if w.live == 0 {
		w.lane.set(c.now, history.SpanLost, why.what)
	}
}

// resumed handles a new watcher of w.
func (c *instance) resumed(w *watch) {
	if i := w.interruption; i != nil && i.resumed == 0 {
		i.resumed = c.now
		if i.retries == 0 {
			c.recovered(w.keys.String(), fmt.Sprintf("the watch on %s was resumed", w.keys), i.since, cmp.Or(c.faultAt(i.since), i.fault))
		}
	}
}

// settle ends an interruption if its new watcher has become stable.
func (c *instance) settle(w *watch) {
	if i := w.interruption; i != nil && i.resumed != 0 && c.now-i.resumed >= stableAfter {
		c.resolve(w)
	}
}

// resolve records that the watch works, or is no longer wanted.
func (c *instance) resolve(w *watch) {
	w.interruption = nil
	delete(c.interrupted, w)
	if w.live == 0 {
		w.lane.end(c.now)
	}
}

func (c *instance) deadWatches() (list []finding) {
	for w := range c.interrupted {
		c.settle(w)
		i := w.interruption
		if i == nil || c.replaced(w, i.since) && !i.waits() {
			continue
		}
		f := finding{rule: deadWatch, key: w.keys.String(), since: i.since, fault: i.fault, root: i.root, remedy: cmp.Or(i.remedy, resumeRemedy)}
		outcome := "was never resumed"
		switch {
		case i.waits():
			f.rule, outcome = deadConnection, "stayed there"
		case w.queued: // A contender watches its predecessor, and may have another one after the fault.
			w.lane.end(i.since)
			continue
		case i.retries > 1:
			outcome = fmt.Sprintf("%d attempts to resume it ended in the same way", i.retries)
		}
		f.evidence = fmt.Sprintf("the watch on %s %s at %s, and %s.", w.keys, i.what, seconds(i.at), outcome)
		f.doubt = c.watchDoubt(w)
		list = append(list, f)
	}
	return list
}

// isRegular reports whether a watch is part of the routine.
func (c *instance) isRegular(w *watch) bool {
	_, ok := c.routine.watches[w.keys]
	return ok
}

// closedWatches reports the watches of the routine that the application has closed by itself or has left behind, and has not opened again.
func (c *instance) closedWatches() (list []finding) {
	for keys, usual := range c.routine.watches {
		w := c.watches[keys]
		if w == nil || w.interruption != nil || w.queued {
			continue
		}
		f := finding{rule: deadWatch, key: keys.String(), remedy: "Check that no error ends the loop that watches, and that it reconnects."}
		switch {
		case w.open > 0 && w.open < usual.watchers:
			f.since = w.muted
			f.evidence = fmt.Sprintf("the service had %d watches on %s, and has had only %d since %s.", usual.watchers, keys, w.open, seconds(w.muted))
		case w.open > 0, c.replaced(w, w.closed):
			continue
		case usual.inLoop && w.closed > c.lastHealed()+aftermath && c.now-w.closed < slowAfter:
			continue
		default:
			f.since, f.chosenBy = w.closed, w.closed
			f.evidence = fmt.Sprintf("the service closed its watch on %s at %s, and never watched again.", keys, seconds(w.closed))
		}
		f.fault = c.stoppedBy(f.since)
		switch {
		case !usual.inLoop && w.delivered != 0 && f.since-w.delivered < aftermath:
			f.doubt = "It had just received its first event, and may only have waited for that."
		case !usual.inLoop && w.limited:
			f.doubt = deadlineDoubt
		case c.lockChanged(f.since):
			f.doubt = lockDoubt
		}
		list = append(list, f)
	}
	return list
}

// replaced reports whether the application has started to watch other keys in place of a watch that ended at a time, and still does.
// A watch on a part of its keys replaces it only if it lasts, and if the application had no such watches beside it.
func (c *instance) replaced(w *watch, ended time.Duration) bool {
	for _, other := range c.watches {
		if other == w || c.isRegular(other) || other.first <= ended-jitter || !c.keepsWatching(other) {
			continue
		}
		isPart := w.keys.covers(other.keys)
		narrowed := isPart && other.closed == 0 && !c.routine.watches[w.keys].hasParts
		renamed := !isPart && other.keys.single() == w.keys.single() && c.succeeds(other.activity(), w.activity())
		if narrowed || renamed || other.keys.covers(w.keys) {
			return true
		}
	}
	return c.isRegular(w) && c.watchHasMoved(w)
}

// keepsWatching reports whether a watch works, or may be between two rounds of a loop.
func (c *instance) keepsWatching(w *watch) bool {
	return w.live > 0 || w.interruption == nil && w.closed != 0 && c.now-w.closed < slowAfter
}

// watchDoubt returns why the application may be right not to resume a watch, or "".
func (c *instance) watchDoubt(w *watch) string {
	i, regular := w.interruption, c.isRegular(w)
	switch {
	case w.live >= max(1, c.routine.watches[w.keys].watchers) && i.resumed == 0:
		return "Another watch on the same keys works."
	case i.resumed != 0 && i.retries == 0:
		return "It has just been resumed."
	case w.limited && !c.routine.watches[w.keys].inLoop:
		return deadlineDoubt
	case i.waits(), i.retries > 1 && !i.closed && c.now-i.retried < pollInterval: // The client still wants it.
		return ""
	case !regular && (i.closed || c.learned != 0):
		return notRoutineDoubt
	case c.lockChanged(i.since):
		return lockDoubt
	}
	return ""
}
