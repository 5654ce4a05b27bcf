package clientcheck

import (
	"fmt"
	"time"
)

// minRises is the number of faults after which a count must have reached a new maximum.
const minRises = 3

// usage is the course of a count, sampled before each fault.
type usage struct {
	first, peak, rises int
	// fault preceded the first rise, which was seen at since.
	fault *Fault
	since time.Duration
}

func (c *instance) counts() map[string]int {
	var watches, leases int
	for _, w := range c.watches {
		watches += w.open
	}
	for _, l := range c.leases {
		if l.held(c.now) {
			leases++
		}
	}
	return map[string]int{"watches": watches, "leases": leases, "connections": len(c.conns)}
}

func (c *instance) sampleUsage() {
	for name, n := range c.counts() {
		switch u := c.usage[name]; {
		case u == nil, len(c.faults) == 0 && n > u.peak:
			c.usage[name] = &usage{first: n, peak: n}
		case n > u.peak:
			u.peak = n
			u.rises++
			if u.fault == nil {
				u.fault, u.since = c.faults[len(c.faults)-1], c.now
			}
		}
	}
}

func (c *instance) growing() (list []finding) {
	for name, n := range c.counts() {
		u := c.usage[name]
		if u == nil {
			continue
		}
		rises := u.rises
		if n > u.peak {
			rises++
		}
		f := finding{rule: growth, key: name, since: u.since, fault: u.fault, remedy: "Close the old client, watch or lease before replacing it."}
		switch exited := len(c.conns) == 0; {
		case rises >= minRises && (n >= u.peak || exited):
			f.evidence = fmt.Sprintf("the application's %s grew after each of %d faults, from %d to %d.", name, rises, u.first, max(n, u.peak))
		// One fault is enough if the usual count is known. But a pool may keep a spare connection, and a new leader has more to do.
		case c.learned != 0 && c.alone() && len(c.faults) == 1 && n > u.peak && (name != "connections" || n > 2*u.peak+1):
			f.since, f.fault = c.faults[0].began, c.faults[0]
			f.evidence = fmt.Sprintf("the service has %d %s after the fault, and had at most %d before.", n, name, u.peak)
		default:
			continue
		}
		list = append(list, f)
	}
	return list
}

// leakedWatches reports the watches of the routine that have more working watchers than any instance had before.
func (c *instance) leakedWatches() (list []finding) {
	for keys, usual := range c.routine.watches {
		for other := range c.others() { // It may have taken over the role of that one.
			usual.watchers = max(usual.watchers, other.routine.watches[keys].watchers)
		}
		w := c.watches[keys]
		if w == nil || usual.inLoop || usual.watchers == 0 || w.live <= usual.watchers || w.added < c.learned {
			continue
		}
		f := finding{
			rule: leakedWatch, key: keys.String(), since: w.added, fault: c.stoppedBy(w.added), root: "leak",
			evidence: fmt.Sprintf("the service has had %d watches on %s since %s, and had %d before the fault.",
				w.live, keys, seconds(w.added), usual.watchers),
			remedy: "Cancel the old watch before opening a new one.",
		}
		if c.lockChanged(w.added - aftermath) {
			f.doubt = "A lock has passed to another holder, which may need one more."
		}
		list = append(list, f)
	}
	return list
}
