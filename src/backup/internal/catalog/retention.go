package catalog

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"quoin.dev/pkg/input"
)

// A Rule keeps one full copy per Interval until it is Age old. An Interval of 0 keeps all of them.
type Rule struct{ Age, Interval time.Duration }

// A Policy is a list of rules, by ascending age. Increments are kept for the first rule's age. An empty policy keeps everything.
type Policy []Rule

// ParsePolicy parses a list of AGE:INTERVAL or AGE, such as "7d:1h,90d:1d".
func ParsePolicy(text string) (Policy, error) {
	items, err := input.List(text)
	if err != nil {
		return nil, err
	}
	var p Policy
	for _, item := range items {
		var r Rule
		age, interval, thinned := strings.Cut(item, ":")
		if r.Age, err = ParseDuration(age); err == nil && thinned {
			r.Interval, err = ParseDuration(interval)
		}
		if err != nil {
			return nil, fmt.Errorf("%w; a rule is AGE:INTERVAL, as in 7d:1h,90d:1d", err)
		}
		if r.Interval > r.Age {
			return nil, fmt.Errorf("the interval of %s is longer than its age: the age comes first, and m means minutes", item)
		}
		p = append(p, r)
	}
	slices.SortFunc(p, func(a, b Rule) int { return cmp.Compare(a.Age, b.Age) })
	return p, nil
}

// ParseDuration parses a positive duration in Go's syntax, or a number of days (d), weeks (w) or years (y).
func ParseDuration(text string) (time.Duration, error) {
	const day = 24 * time.Hour
	if d, err := time.ParseDuration(text); err == nil && d > 0 {
		return d, nil
	}
	for suffix, unit := range map[string]time.Duration{"d": day, "w": 7 * day, "y": 365 * day} {
		number, ok := strings.CutSuffix(text, suffix)
		if n, err := strconv.ParseInt(number, 10, 64); ok && err == nil && n > 0 && n <= int64(math.MaxInt64/unit) {
			return time.Duration(n) * unit, nil
		}
	}
	return 0, fmt.Errorf("%q is not a positive duration such as 30s, 15m, 6h or 7d", text)
}

// minCopies is how many good copies of a cluster are kept whatever their dates, unless the destination is full.
const minCopies = 3

// Expired returns what the policy no longer keeps of a timeline in cat. The newest copy that is known to restore never expires, nor does
// anything after it. That also holds between concurrent callers, each of which keeps the newest good copy that it sees.
func (p Policy) Expired(cat Catalog, t *Timeline, clock Clock) (copies []*Copy, increments []Entry) {
	return p.expired(t, clock, cat.lastGoodCopies(t.ID.Cluster))
}

// A Batch holds backups that are deleted together.
type Batch struct {
	Timeline   TimelineID
	Copies     []*Copy
	Increments []Entry
}

// Expendable returns what a full destination may lose of a cluster, oldest first, in batches that each end at the next copy. It is
// Expired without the protections against wrong clocks, which would last as long as there is no room for a new copy.
func (p Policy) Expendable(cat Catalog, cluster uint64, now time.Time) (batches []Batch) {
	for _, t := range cat {
		if t.ID.Cluster != cluster {
			continue
		}
		copies, increments := p.expired(t, Clock{Now: now}, map[*Copy]bool{})
		b := Batch{Timeline: t.ID}
		for _, c := range t.Copies {
			for len(increments) > 0 && increments[0].Last <= c.Last {
				b.Increments, increments = append(b.Increments, increments[0]), increments[1:]
			}
			if len(b.Copies)+len(b.Increments) > 0 {
				batches, b = append(batches, b), Batch{Timeline: t.ID}
			}
			if len(copies) > 0 && copies[0] == c {
				b.Copies, copies = []*Copy{c}, copies[1:]
			}
		}
	}
	slices.SortStableFunc(batches, func(a, b Batch) int { return cmp.Compare(a.Timeline.Generation, b.Timeline.Generation) })
	return batches
}

// Holds reports whether all of b is stored.
func (c Catalog) Holds(b Batch) bool {
	missing := map[Entry]bool{}
	for e := range (&Timeline{Copies: b.Copies, Increments: b.Increments}).entries {
		missing[e] = true
	}
	for e := range c.Timeline(b.Timeline).entries {
		delete(missing, e)
	}
	return len(missing) == 0
}

func (p Policy) expired(t *Timeline, clock Clock, keep map[*Copy]bool) (copies []*Copy, increments []Entry) {
	good := t.Newest((*Copy).Good)
	if len(p) == 0 || good == nil {
		return nil, nil
	}
	var entries []Entry
	for _, c := range t.Copies {
		entries = append(entries, c.Entry)
	}
	for _, r := range p {
		r.keep(t.Copies[clock.countOlder(entries, r.Age):], keep)
	}
	oldCopies, oldIncrements := clock.countOlder(entries, p[len(p)-1].Age), clock.countOlder(t.Increments, p[0].Age)
	if recent := t.Copies[clock.countOlder(entries, p[0].Age):]; len(recent) > 0 { // what follows a recent copy is recent too
		for oldIncrements > 0 && t.Increments[oldIncrements-1].Last > recent[0].Last {
			oldIncrements--
		}
	}
	floor := t.recoveryBase(good, t.Increments[oldIncrements:])
	t.keepBases(floor, keep)
	for i, c := range t.Copies[:slices.Index(t.Copies, good)] {
		// Nothing is known of an unreadable copy. One that the store withholds expires when no rule could keep it.
		if !keep[c] && (c.Unreadable == nil || c.Withheld && i < oldCopies && (c.Last < floor || floor == good.Last)) {
			copies = append(copies, c)
		}
	}
	increments = append(increments, t.Increments[:oldIncrements]...)
	return copies, slices.DeleteFunc(increments, func(e Entry) bool { return e.Last > floor })
}

// lastGoodCopies returns up to minCopies copies of a cluster.
func (c Catalog) lastGoodCopies(cluster uint64) map[*Copy]bool {
	last := map[*Copy]bool{}
	for _, t := range slices.SortedFunc(slices.Values(c), func(a, b *Timeline) int { return cmp.Compare(b.ID.Generation, a.ID.Generation) }) {
		for _, one := range slices.Backward(t.Copies) {
			if t.ID.Cluster == cluster && len(last) < minCopies && one.Good() {
				last[one] = true
			}
		}
	}
	return last
}

// keep marks the oldest of the most trustworthy copies in each interval. Intervals do not depend on now, so the choice is stable.
func (r Rule) keep(recent []*Copy, keep map[*Copy]bool) {
	chosen := map[time.Time]*Copy{}
	for _, c := range recent {
		interval := c.Time().Truncate(r.Interval)
		if other := chosen[interval]; other == nil || (c.Good() && !other.Good()) || (other.Damaged() && !c.Damaged()) {
			chosen[interval] = c
		}
	}
	for _, c := range chosen {
		keep[c] = true
	}
}

// recoveryBase returns the revision after which increments are needed to restore the recent ones. It is at most that of good.
func (t *Timeline) recoveryBase(good *Copy, recent []Entry) int64 {
	if len(recent) == 0 {
		return good.Last
	}
	floor := recent[0].First - 1
	// An unreadable manifest may be readable again later.
	for _, usable := range []func(*Copy) bool{func(c *Copy) bool { return !c.Damaged() }, func(c *Copy) bool { return c.Unreadable != nil }} {
		if base := t.Newest(func(c *Copy) bool { return c.Last <= floor && usable(c) }); base != nil && t.Reach(base).Last > floor {
			return min(base.Last, good.Last)
		}
	}
	return min(floor, good.Last)
}

// keepBases marks the copies without which some increments after floor could not be restored: the first one, and the first after a gap
// or a failed verification. A copy whose increments failed stays too, as the record of that.
func (t *Timeline) keepBases(floor int64, keep map[*Copy]bool) {
	reached, reachOf := int64(0), t.Reaches()
	for _, c := range t.Copies {
		if c.Last < floor || c.Damaged() {
			continue
		}
		if c.Failure() != nil {
			keep[c], reached = true, 0
		} else if reach := reachOf(c).Last; reach > max(reached, c.Last) {
			if keep[c] = true; c.Good() {
				reached = reach
			}
		}
	}
}
