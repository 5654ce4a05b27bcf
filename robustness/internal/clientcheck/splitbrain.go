package clientcheck

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"quoin.dev/api/mvccpb"
)

// StepDownTime is how long a former leader may still send its writes after another instance has begun them. It covers a client that
// notices the expiry of its lease late, or finishes a unit of work.
const StepDownTime = 5 * time.Second

const splitBrainRemedy = "Stop the leader's work when its lease may have expired, and make each write a transaction that compares the " +
	"create revision of the lock."

// tenure is a lock that an instance held in its routine.
type tenure struct {
	lock registration // as it was then
	// lost is since when the instance has not held it, or 0.
	lost time.Duration
	// late has the regular writes that it has sent meanwhile, and that have committed.
	late map[activity]*lateness
}

// lateness describes the late writes of one activity.
type lateness struct {
	// lost is that of the tenure at the first one, and overdue when the first was sent that the StepDownTime does not excuse.
	lost, last, overdue time.Duration
	// taker is another instance that had begun the same write. suspect means that more such writes would be a failure.
	taker   *instance
	suspect bool
}

// competes reports whether two keys are claims to the same lock.
func (r *registration) competes(other *registration) bool {
	return other.exists() && !other.plain && other.activity().outline() == r.activity().outline()
}

// holds reports whether the instance holds a lock: it has the key, or the oldest of those that compete for it.
func (c *instance) holds(lock *registration) bool {
	if lock.plain {
		return false
	}
	if own := c.registrations[lock.key]; own != nil && own.exists() && !lock.inQueue() {
		return true
	}
	var holder *instance
	var oldest int64
	for _, one := range c.instances {
		for _, r := range one.registrations {
			if lock.competes(r) && (holder == nil || r.revision < oldest) {
				holder, oldest = one, r.revision
			}
		}
	}
	return holder == c
}

// updateTenures follows the locks through events that all instances have handled.
func (c *instance) updateTenures(events []*mvccpb.Event) {
	concernsLeases := func(e *mvccpb.Event) bool { return e.Type == mvccpb.DELETE || e.Kv.Lease != 0 }
	if c.learned == 0 || !slices.ContainsFunc(events, concernsLeases) {
		return
	}
	for _, t := range c.routine.tenures {
		if c.holds(&t.lock) {
			t.lost = 0
		} else {
			t.lost = cmp.Or(t.lost, c.now)
		}
	}
}

// checkTenures handles a call that has succeeded. A fenced write does not, once the lock is lost.
func (c *instance) checkTenures(k *call, e effects) {
	for _, t := range c.routine.tenures {
		if t.lost == 0 || k.began < t.lost {
			continue
		}
		for key := range e.writes {
			a := activity{verb: writing, key: key}
			if !c.routine.habits[a].isRegular() {
				a = a.family()
			}
			if c.routine.habits[a].isRegular() && key != t.lock.key {
				c.wroteLate(t, a, k.began, comparesKey(k.request, key))
			}
		}
	}
}

// wroteLate handles a write that has committed without the lock. compared means that it depends on the version which it replaces, so that
// two leaders cannot overwrite each other.
func (c *instance) wroteLate(t *tenure, a activity, sent time.Duration, compared bool) {
	if t.late[a] == nil || t.late[a].lost != t.lost {
		t.late[a] = &lateness{lost: t.lost}
	}
	late, own := t.late[a], c.routine.habits[a]
	late.last = sent
	taker, next := c.taker(a, func(next *habit) bool {
		isSimilar := next.prefix == own.prefix || shared(activity{key: next.prefix}.words(), activity{key: own.prefix}) > 0
		return isSimilar && next.last > t.lost && c.now-next.last <= 2*own.interval+jitter
	})
	if taker == nil {
		return
	}
	holdsAnother := slices.ContainsFunc(c.routine.tenures, func(other *tenure) bool { return other.lost == 0 })
	late.taker, late.suspect = taker, !compared && !(a.isFamily && holdsAnother)
	if !late.suspect || sent < max(t.lost, next.first)+StepDownTime {
		return
	}
	// The requests that a stalled connection delivers all at once may have been sent long before.
	if late.overdue = cmp.Or(late.overdue, sent); sent-late.overdue >= aftermath {
		late.suspect = false
		c.record(c.lateFinding(t, a))
	}
}

// maySplit reports whether the next writes of a former leader could still prove a split brain.
func (c *instance) maySplit(t *tenure) bool {
	for a, late := range t.late {
		if late.suspect && c.now-late.last <= 2*c.routine.habits[a].interval+jitter {
			return true
		}
	}
	return false
}

func (c *instance) lateFinding(t *tenure, a activity) finding {
	late, h := t.late[a], c.routine.habits[a]
	f := finding{
		rule: splitBrain, key: quote(h.prefix), since: late.lost, fault: c.stoppedBy(late.lost), root: "lost lock", remedy: splitBrainRemedy,
		evidence: fmt.Sprintf("the service lost the lock %s at %s, but still wrote %s at %s", quote(t.lock.key), seconds(late.lost),
			h.subject(a), seconds(late.last)),
	}
	if late.taker != nil {
		f.evidence += fmt.Sprintf(", when instance %d had taken over that write", late.taker.number)
	}
	f.evidence += "."
	return f
}

// lateWrites warns of the writes without a lock that do not prove a split brain.
func (c *instance) lateWrites() (list []finding) {
	for _, t := range c.routine.tenures {
		for a, late := range t.late {
			f := c.lateFinding(t, a)
			switch {
			case slices.ContainsFunc(c.recorded, func(other finding) bool { return other.rule == splitBrain && other.key == f.key }):
				continue
			case late.taker != nil:
				f.doubt = "It compares the key that it writes, or stopped soon enough for a leader that notices its loss late."
			case c.alone() && late.last-late.lost >= aftermath:
				f.doubt = "With one instance, the lab cannot tell whether only a leader may make that write. Add --instances 2."
			default:
				continue
			}
			list = append(list, f)
		}
	}
	return list
}
