package clientcheck

import (
	"fmt"
	"math"
	"slices"
	"time"

	"quoin.dev/quoin/robustness/history"
)

const (
	// maxLanes and maxSpans bound the picture. It has the first lanes that end lost, as many others, and the last spans of each.
	maxLanes, maxSpans = 50, 50
	// resolution is the shortest break between equal spans that is drawn.
	resolution = 250 * time.Millisecond
	unending   = time.Duration(math.MaxInt64)
)

type lane history.Lane

func (c *instance) newLane(name string) *lane {
	if len(c.lanes) == maxTracked {
		c.lanes = selectLanes(c.lanes)
	}
	l := &lane{Name: name}
	c.lanes = append(c.lanes, l)
	return l
}

// set changes the state from now on.
func (l *lane) set(now time.Duration, state, detail string) {
	if n := len(l.Spans); n > 0 {
		if last := &l.Spans[n-1]; last.State == state && last.Detail == detail && last.To >= now-resolution {
			last.To = unending
			return
		}
	}
	l.end(now)
	l.Spans = append(l.Spans[max(0, len(l.Spans)+1-maxSpans):], history.Span{From: now, To: unending, State: state, Detail: detail})
}

// end limits the last span.
func (l *lane) end(at time.Duration) {
	if n := len(l.Spans); n > 0 {
		last := &l.Spans[n-1]
		last.To = max(last.From, min(last.To, at))
	}
}

// tick draws a success. It continues the last span if that is active and at most maxGap old.
func (l *lane) tick(now, maxGap time.Duration) {
	if n := len(l.Spans); n > 0 && l.Spans[n-1].State == history.SpanActive && now-l.Spans[n-1].To <= maxGap {
		l.Spans[n-1].To = now
		return
	}
	l.set(now, history.SpanActive, "")
	l.end(now)
}

func (l *lane) endsLost() bool {
	return len(l.Spans) > 0 && l.Spans[len(l.Spans)-1].State == history.SpanLost
}

func selectLanes(all []*lane) (selected []*lane) {
	counts := map[bool]int{}
	for _, l := range all {
		if lost := l.endsLost(); len(l.Spans) > 0 && counts[lost] < maxLanes {
			counts[lost]++
			selected = append(selected, l)
		}
	}
	return selected
}

// Lanes returns the course of the regular reads and writes, and then of the watches and leases in the order of their first use.
func (c *Checker) Lanes() []history.Lane {
	defer c.lock()()
	return gather(c, func(one *instance) (list []history.Lane) {
		for _, l := range selectLanes(append(one.requestLanes(), one.joinedLanes()...)) {
			shown := lane{Name: l.Name, Spans: slices.Clone(l.Spans)}
			if !one.alone() {
				shown.Name = fmt.Sprintf("#%d %s", one.number, l.Name)
			}
			shown.end(c.now)
			list = append(list, history.Lane(shown))
		}
		return list
	})
}

// joinedLanes returns the lanes of the watches and leases. The leases of one key share a lane, and one that was never used has none.
func (c *instance) joinedLanes() (list []*lane) {
	byName := map[string]*lane{}
	for _, l := range c.lanes {
		switch joined := byName[l.Name]; {
		case l.Name == "":
		case joined == nil:
			byName[l.Name] = &lane{Name: l.Name, Spans: slices.Clone(l.Spans)}
			list = append(list, byName[l.Name])
		default:
			for _, s := range l.Spans {
				joined.end(s.From)
				joined.set(s.From, s.State, s.Detail)
				joined.end(s.To)
			}
		}
	}
	return list
}

// requestLanes returns a lane for each request of the routine, and for each family that has been repeated only since it was learned.
func (c *instance) requestLanes() (list []*lane) {
	shown := append(c.distinctRequests(), c.sortedRequests(func(a activity, h *habit) bool {
		return a.isFamily && !h.regular && h.first > c.learned && h.repeats >= minRepeats
	})...)
	for _, a := range shown {
		h := c.routine.habits[a]
		l := &lane{Name: verbs[a.verb].does + " " + quote(h.prefix), Spans: slices.Clone(h.lane.Spans)}
		if h.size > 1 {
			l.Name += "…"
		}
		if h.regular && h.failure.count == 0 && c.isDue(h) && c.hasStopped(a, h) {
			l.set(h.last+h.interval, history.SpanLost, "stopped")
		}
		list = append(list, l)
	}
	return list
}
