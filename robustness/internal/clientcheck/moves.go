package clientcheck

import (
	"fmt"
	"iter"
	"slices"
	"time"
)

// When a lock passes to another instance, so does the work that goes with it, and the former holder takes up the waiting. So a part of an
// instance's routine may stop if it has moved: another instance has begun it. That needs no knowledge of the application's roles.

// regular yields the parts of the routine.
func (c *instance) regular(yield func(activity) bool) {
	for a, h := range c.routine.habits {
		if h.regular && !yield(a) {
			return
		}
	}
	for keys := range c.routine.watches {
		if !yield(activity{verb: watching, key: keys.start}) {
			return
		}
	}
	for key := range c.routine.keys {
		if !yield(activity{verb: renewing, key: key}) {
			return
		}
	}
}

// others yields the other instances.
func (c *instance) others() iter.Seq[*instance] {
	return slices.Values(slices.DeleteFunc(slices.Clone(c.instances), func(one *instance) bool { return one == c }))
}

// isTakenUp reports whether next, which is new to another instance, is own under that instance's names. It is not if that instance has
// merely renamed a part of its own routine.
func (c *instance) isTakenUp(own, next activity, other *instance) bool {
	if !own.sameKind(next) || own == next {
		return own == next
	}
	words := slices.DeleteFunc(next.words(), func(word string) bool { return !c.routine.words[word] })
	for a := range other.regular {
		if len(words) > 0 && a.sameKind(own) && shared(words, a) >= shared(words, own) {
			return false
		}
	}
	return !c.routine.habits[next].isRegular() && c.succeeds(next, own)
}

// taker returns another instance that has begun a regular request of this one, with its habit. Only those count that meet a condition.
func (c *instance) taker(a activity, condition func(*habit) bool) (*instance, *habit) {
	for other := range c.others() {
		for next, h := range other.routine.habits {
			if !h.regular && h.last > c.learned && condition(h) && c.isTakenUp(a, next, other) {
				return other, h
			}
		}
	}
	return nil, nil
}

func (c *instance) requestHasMoved(a activity, h *habit) bool {
	other, _ := c.taker(a, func(next *habit) bool { return c.continues(next, h.interval) })
	return other != nil
}

func (c *instance) watchHasMoved(w *watch) bool {
	for other := range c.others() {
		for _, next := range other.watches {
			if !other.isRegular(next) && other.keepsWatching(next) && c.isTakenUp(w.activity(), next.activity(), other) {
				return true
			}
		}
	}
	return false
}

func (c *instance) keyHasMoved(r *registration) bool {
	for other := range c.others() {
		moved := other.anyRegistration(func(next *registration) bool {
			isNew := next.exists() && next.leased > c.learned && !other.routine.keys[next.key]
			return isNew && next.lease.isAlive(c.now) && c.isTakenUp(r.activity(), next.activity(), other)
		})
		if moved {
			return true
		}
	}
	return false
}

// isAlive reports whether the lease is renewed, or too young for that.
func (l *lease) isAlive(now time.Duration) bool { return l.held(now) || l.sent == 0 && now <= l.due() }

// withRoles explains a part of the routine that was given up when a lock passed, and that has not moved. The mistake may be that of
// another instance.
func (c *instance) withRoles(f finding) finding {
	if f.chosenBy == 0 || c.alone() {
		return f
	}
	for _, one := range c.instances {
		i := slices.IndexFunc(one.routine.tenures, func(t *tenure) bool { return t.lost != 0 && f.chosenBy >= t.lost-t.lock.lease.ttl })
		switch {
		case i < 0:
		case one == c:
			f.evidence += fmt.Sprintf(" It lost the lock %s, and no other instance has taken this up.", quote(one.routine.tenures[i].lock.key))
			f.remedy = "Check that the next leader notices its election, and starts the work."
			return f
		default:
			f.evidence += fmt.Sprintf(" Instance %d lost the lock %s, and has not begun to wait for it in this way.",
				one.number, quote(one.routine.tenures[i].lock.key))
			f.remedy = "A former leader must campaign again, or exit."
			return f
		}
	}
	return f
}
