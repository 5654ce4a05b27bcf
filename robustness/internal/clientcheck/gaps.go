package clientcheck

import (
	"fmt"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"
)

// gap is the revisions that a watch has skipped: from `from` up to, but excluding, `to`.
type gap struct {
	keys     keyRange
	filters  []pb.WatchCreateRequest_FilterType
	from, to int64
	at       time.Duration
	cause    cause
	missed   []change
	// lost is when the watch was interrupted, and listed means that the application had read all its keys before.
	lost   time.Duration
	listed bool
}

func (g *gap) add(ch change) {
	filter := pb.WatchCreateRequest_NOPUT
	if ch.deleted {
		filter = pb.WatchCreateRequest_NODELETE
	}
	wanted := g.keys.contains(ch.key) && !slices.Contains(g.filters, filter)
	if wanted && g.from <= ch.revision && ch.revision < g.to && len(g.missed) < maxOpen {
		g.missed = append(g.missed, ch)
	}
}

// findGap compares the first revision of a new watcher with what the application already has.
func (c *instance) findGap(w *watcher, start int64) {
	for _, g := range c.gaps {
		if w.keys.covers(g.keys) {
			g.to = min(g.to, start)
		}
	}
	listed := c.store.reads[w.keys].revision
	if w.request.StartRevision <= 0 && (listed != 0 || w.interruption != nil && w.next != 0) {
		w.unanchored = w.sent
	}
	from := max(w.next, listed+1)
	// A live watcher will deliver the revisions. After a watch that the client has closed, the next one need not continue it.
	if w.interruption == nil || w.live > 0 || w.next == 0 || start <= from || c.watchesOwnWrite(w) {
		return
	}
	g := &gap{keys: w.keys, filters: w.request.Filters, from: from, to: start, at: c.now, cause: w.interruption.cause}
	g.lost, g.listed = w.interruption.since, c.store.lastRead(w.keys).at != 0
	for _, ch := range c.store.from(from) {
		g.add(ch)
	}
	c.closeGaps()
	if len(c.gaps) < maxOpen {
		c.gaps = append(c.gaps, g)
	}
}

// watchesOwnWrite reports whether a watcher is for one key that its client may just have written, and so need not read.
func (c *instance) watchesOwnWrite(w *watcher) bool {
	r, last := c.registrations[w.keys.start], c.written[w.keys.start]
	return w.keys.single() && (r != nil && r.plain || last.revision+1 == w.request.StartRevision)
}

// closeGaps drops the changes that the application has caught up with, up to the first one that it has not.
func (c *instance) closeGaps() {
	c.gaps = slices.DeleteFunc(c.gaps, func(g *gap) bool {
		for ; len(g.missed) > 0; g.missed = g.missed[1:] {
			if ch := g.missed[0]; ch.revision < g.to && c.store.lastRead(oneKey(ch.key)).revision < ch.revision {
				return false
			}
		}
		return c.store.revision >= g.to-1 && !c.isBlind(g)
	})
}

// isBlind reports whether the application cannot know what it has missed, and so must read again even if nothing has changed.
func (c *instance) isBlind(g *gap) bool {
	compacted := g.cause.fault != nil && g.cause.fault.Compacts
	return compacted && c.store.reads[g.keys].at != 0 && g.from < g.to && !c.store.readSince(g.keys, g.lost)
}

// gapDoubt returns why the application may not need the events that it has missed, or "".
func (c *instance) gapDoubt(g *gap) string {
	if !g.listed {
		return "It has never read all these keys, so it may take events only as a signal, and drop or reload its data with each new watch."
	}
	for keys, r := range c.store.reads {
		polled := c.routine.habits[activity{verb: reading, key: keys.start}.family()].isRegular()
		if g.keys.single() && r.at > g.lost && !keys.overlaps(g.keys) && c.watches[keys] == nil && !polled {
			return "It has since read " + keys.String() + ", so it may take events only as a signal to reload that."
		}
	}
	return ""
}

func (c *instance) missedEvents() (list []finding) {
	c.closeGaps()
	for _, g := range c.gaps {
		var missed string
		switch {
		case len(g.missed) > 0:
			ch, kind := g.missed[0], "put"
			if ch.deleted {
				kind = "deletion"
			}
			missed = fmt.Sprintf("The %s of %s at revision %d was neither received nor read.", kind, quote(ch.key), ch.revision)
		case c.isBlind(g):
			missed = fmt.Sprintf("It skipped the compacted revisions from %d on, and the keys were not read again.", g.from)
		default:
			continue
		}
		list = append(list, finding{
			rule: missedEvent, key: g.keys.String(), since: g.at, fault: g.cause.fault, root: "skipped revisions", doubt: c.gapDoubt(g),
			evidence: fmt.Sprintf("the watch on %s %s, and was resumed at %s from revision %d. %s", g.keys, g.cause.what, seconds(g.at), g.to, missed),
			remedy:   "Resume from the revision after the last event. If that is compacted, list the keys again and watch from that revision.",
		})
	}
	return list
}

// possibleGaps reports the watches that would have missed a change at the wrong moment. A read after the start of a watch closes its gap.
func (c *instance) possibleGaps() (list []finding) {
	for _, w := range c.watches {
		missed := slices.ContainsFunc(c.gaps, func(g *gap) bool { return g.keys == w.keys && (len(g.missed) > 0 || c.isBlind(g)) })
		if w.unanchored == 0 || missed || c.store.lastRead(w.keys).at > w.unanchored {
			continue
		}
		list = append(list, finding{
			rule: watchGap, key: w.keys.String(), since: w.unanchored, fault: c.faultAt(w.unanchored),
			evidence: fmt.Sprintf("the watch on %s started at %s without a revision, so it would miss a change since the last read or event.",
				w.keys, seconds(w.unanchored)),
			remedy: "Watch from the revision after that of the read, or of the last event.",
		})
	}
	return list
}
