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

func (c *Checker) counts() map[string]int {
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

func (c *Checker) sampleUsage() {
	for name, n := range c.counts() {
		switch u := c.usage[name]; {
		case u == nil:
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

func (c *Checker) growing() (list []finding) {
	for name, n := range c.counts() {
		u := c.usage[name]
		if u == nil {
			continue
		}
		rises := u.rises
		if n > u.peak {
			rises++
		}
		exited := len(c.conns) == 0
		if rises >= minRises && (n >= u.peak || exited) {
			list = append(list, finding{
				rule: growth, key: name, since: u.since, fault: u.fault,
				evidence: fmt.Sprintf("the application's %s grew after each of %d faults, from %d to %d.", name, rises, u.first, max(n, u.peak)),
				remedy:   "Close the old client, watch or lease before replacing it.",
			})
		}
	}
	return list
}
