package check

import (
	"context"
	"fmt"
	"slices"
	"time"

	"quoin.dev/quoin/robustness/check/eventlog"
	"quoin.dev/quoin/robustness/history"
)

// failoverBound is how long a proxy may take to deliver an event. It needs about 5 s to leave a stalled member; the rest allows for
// further attempts and a busy machine.
const failoverBound = 15 * time.Second

// watchLiveness checks that watches through a proxy receive their events in time even while a fault is active. Their clients cannot switch
// to another member, so the proxy has to.
func watchLiveness(_ context.Context, e *evidence, v *verdictBuilder) {
	if len(e.Proxies) == 0 {
		v.Skipped = "the scenario has no proxy"
		return
	}
	checked, longest := 0, time.Duration(0)
	for i := range e.Watches {
		w := &e.Watches[i]
		if !slices.ContainsFunc(e.Proxies, func(p history.Member) bool { return p.Name == w.Member }) {
			continue
		}
		checked++
		revision, from, delay := e.longestDelay(w)
		longest = max(longest, delay)
		if delay > failoverBound {
			v.report(e.watchFinding(i, from+delay, "expected revision %d within %v of %s, found the watch silent for %v",
				revision, failoverBound, at(from), delay.Round(time.Millisecond)))
		}
	}
	if checked > 0 {
		v.Judged = fmt.Sprintf("%d watches through a proxy, longest delay %.2f s", checked, longest.Seconds())
	}
}

// longestDelay returns the revision for which a watch waited longest, and the start and length of that wait. The wait for an event that
// never arrived lasts until the watch closed.
func (e *evidence) longestDelay(w *history.Watch) (revision int64, from, delay time.Duration) {
	waited := func(r int64, until time.Duration) {
		made, known := e.owners.Latest(r)
		if since := max(made, w.Opened); known && until-since > delay {
			revision, from, delay = r, since, until-since
		}
	}
	next := startRevision(w)
	for _, p := range eventlog.Pieces(w) {
		waited(p.Revision, p.At)
		next = p.Revision + 1
	}
	if c := e.nextMissed(w, next, e.log.Last()); c != nil {
		waited(c.Revision, w.Closed)
	}
	return revision, from, delay
}
