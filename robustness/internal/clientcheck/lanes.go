package clientcheck

import (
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

func (c *Checker) newLane(name string) *lane {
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

// Lanes returns the course of the watches and leases, in the order of their first use.
func (c *Checker) Lanes() (list []history.Lane) {
	defer c.lock()()
	for _, l := range selectLanes(c.lanes) {
		shown := lane{Name: l.Name, Spans: slices.Clone(l.Spans)}
		shown.end(c.now)
		list = append(list, history.Lane(shown))
	}
	return list
}
