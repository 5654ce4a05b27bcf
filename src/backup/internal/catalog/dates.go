package catalog

// Dates come from the clocks of the writers, and any of those may be wrong for a while. So the order of backups never depends on
// dates where the manifests record it, and this file decides how far ages and points in time can be trusted.

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"
)

// clockTolerance covers ordinary clock skew, and the time that a snapshot takes to start.
const clockTolerance = 5 * time.Minute

// Future reports whether e is dated after now, so that one of the two clocks is wrong.
func (e Entry) Future(now time.Time) bool { return e.Time().After(now.Add(clockTolerance)) }

// Backdated returns a function that reports whether a revision cannot have been reached at a time, because a full copy of a lower one
// has a later date. Increments prove nothing of the kind: their dates are late after an outage.
func (t *Timeline) Backdated(now time.Time) func(revision int64, at time.Time) bool {
	latest := []int64{math.MinInt64} // at i, the latest date of the first i copies
	for i, c := range t.Copies {
		latest = append(latest, latest[i])
		if !c.Future(now) {
			latest[i+1] = max(latest[i], c.UnixMilli)
		}
	}
	return func(revision int64, at time.Time) bool {
		lower := sort.Search(len(t.Copies), func(i int) bool { return t.Copies[i].Last >= revision })
		return at.Add(clockTolerance).UnixMilli() < latest[lower]
	}
}

// Misdated returns a copy or increment whose date contradicts now or the order of revisions.
func (t *Timeline) Misdated(now time.Time) (Entry, bool) {
	backdated := t.Backdated(now)
	for e := range t.entries {
		if e.Future(now) || backdated(e.Last, e.Time()) {
			return e, true
		}
	}
	return Entry{}, false
}

// revisionAt returns the highest revision that was stored by s.At. It ignores entries that claim to be older than the timeline itself.
// For other contradictions it cannot tell which clock was wrong.
func (t *Timeline) revisionAt(s Selection) (int64, error) {
	var certain, possible int64
	backdated := t.Backdated(s.Now)
	for e := range t.entries {
		switch {
		case !s.includes(e):
		case !backdated(e.Last, e.Time()):
			certain = max(certain, e.Last)
		case e.UnixMilli >= t.Copies[0].UnixMilli:
			possible = max(possible, e.Last)
		}
	}
	if possible > certain {
		return 0, fmt.Errorf("a clock was wrong around that time, which may mean revision %d or %d: choose one with --revision; %s",
			certain, possible, seeList)
	}
	return certain, nil
}

// A Clock measures the age of backups. A clock that jumps ahead looks like a pause between two full copies, so the longest pause
// since a backup does not count toward its age.
type Clock struct {
	Now    time.Time
	copies []int64 // the dates of full copies up to Now, latest first; without them, all time counts
}

// Clock returns the clock for the backups of a cluster.
func (c Catalog) Clock(cluster uint64, now time.Time) Clock {
	clock := Clock{Now: now}
	for _, t := range c {
		for _, one := range t.Copies {
			if t.ID.Cluster == cluster && one.UnixMilli <= now.UnixMilli() {
				clock.copies = append(clock.copies, one.UnixMilli)
			}
		}
	}
	slices.SortFunc(clock.copies, func(a, b int64) int { return cmp.Compare(b, a) })
	return clock
}

// horizon returns the earliest date, in Unix milliseconds, that is not older than age.
func (c Clock) horizon(age time.Duration) int64 {
	nominal, later, pause := c.Now.Add(-age).UnixMilli(), c.Now.UnixMilli(), int64(0)
	for _, date := range c.copies {
		longest := max(pause, later-date)
		if date < nominal-longest {
			break
		}
		later, pause = date, longest
	}
	return nominal - pause
}

// countOlder returns how many of the entries, which are in the order of writing, are older than age. An entry is never older than one
// before it, and one from the future is as old as the next.
func (c Clock) countOlder(entries []Entry, age time.Duration) (n int) {
	horizon := c.horizon(age)
	for i, e := range entries {
		if e.UnixMilli < horizon {
			n = i + 1
		} else if !e.Future(c.Now) {
			break
		}
	}
	return n
}
