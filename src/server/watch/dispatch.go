package watch

import (
	"runtime"
	"slices"
	"time"
)

const (
	// A group is consecutive batches that are matched together, so that a watcher gets their events in one step. These bound it.
	groupBytes  = 16 << 10
	groupVisits = 64 << 10

	// replyCost is roughly the CPU time that one response takes on the server and on its client, however few events it has.
	replyCost = 16 * time.Microsecond
	// maxPauseFactor bounds a pause relative to the time that the responses before it take.
	maxPauseFactor = 10
	// The dispatcher pauses for at least minDispatchPause or not at all, and for at most maxDispatchPause.
	minDispatchPause = time.Millisecond
	maxDispatchPause = 100 * time.Millisecond
)

// dispatch matches batches against the synced watchers.
//
// After a round that has served many watchers, it pauses while their responses are delivered. Changes in the meantime then share the
// next responses. Otherwise they would queue up in the network, one in each response, and arrive even later.
func (h *Hub) dispatch() {
	for previous := time.Now(); ; {
		select {
		case <-h.inbox.wake:
		case <-h.ctx.Done():
			return
		}
		begun := time.Now()
		r := h.dispatchRound()
		pause := r.pause(begun.Sub(previous), runtime.GOMAXPROCS(0))
		if previous = begun; pause >= minDispatchPause {
			h.pause(pause)
		}
	}
}

// round is what the dispatcher has done at once.
type round struct {
	watchers int // the most that one group has reached
	events   int // for all watchers together
}

// pause returns how long the round's responses take to deliver. If one response for each event would have taken several times
// the interval since the previous round, the result is that many times longer, so that the CPUs go to events and not to responses.
func (r round) pause(interval time.Duration, cpus int) time.Duration {
	cost := replyCost / time.Duration(cpus)
	overload := min(max(time.Duration(r.events)*cost/max(interval, 1), 1), maxPauseFactor)
	return min(time.Duration(r.watchers)*cost*overload, maxDispatchPause)
}

// dispatchRound empties the inbox.
func (h *Hub) dispatchRound() (r round) {
	h.mu.Lock()
	batches, upTo, lost := h.inbox.take()
	if lost && h.attached && upTo > h.dispatched {
		h.recent = recent{}
		h.markAllUnsynced()
		h.dispatched = upTo
		h.wakeCatchUp()
	}
	asking := h.asking
	h.pausing, h.asking = false, nil
	h.mu.Unlock()
	for len(batches) > 0 {
		var counts matchCounts
		batches = h.dispatchGroup(batches, &counts)
		r.watchers, r.events = max(r.watchers, counts.taken), r.events+counts.visited
	}
	for _, s := range asking {
		s.answerDeferred()
	}
	return r
}

// dispatchGroup dispatches the first batches, and returns the others.
func (h *Hub) dispatchGroup(batches []batch, counts *matchCounts) (rest []batch) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for bytes := 0; len(batches) > 0 && bytes < groupBytes && counts.visited < groupVisits; batches = batches[1:] {
		if b := &batches[0]; h.attached && b.revision > h.dispatched {
			h.collect(&h.synced, b, counts)
			h.dispatched = b.revision
			h.recent.add(b)
			bytes += b.bytes
		}
	}
	h.offerTouched(0, counts)
	return batches
}

// pause waits for d, or until a client requests progress.
func (h *Hub) pause(d time.Duration) {
	h.mu.Lock()
	h.pausing = true
	h.mu.Unlock()
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-h.hurry:
	case <-h.ctx.Done():
	}
	signal(h.inbox.wake) // the next round ends the pause
}

// touch is a watcher with the events that are about to be offered to it.
type touch struct {
	w      *Watcher
	events []*Event
}

// matchCounts counts the watchers that were visited, and those that took or refused events.
type matchCounts struct{ visited, taken, refused int }

// match offers a batch to the matching watchers in m. Watchers whose stream is full become unsynced.
func (h *Hub) match(m *matcher, b *batch, header int64, counts *matchCounts) {
	h.collect(m, b, counts)
	h.offerTouched(header, counts)
}

// collect records the events of a batch for the matching watchers in m. The caller must call offerTouched before it releases mu.
func (h *Hub) collect(m *matcher, b *batch, counts *matchCounts) {
	for i := range b.changes {
		c := &b.changes[i]
		m.each(c.Key, func(w *Watcher) {
			counts.visited++
			if w.next > b.revision || (w.behind && !w.active) || (c.Tombstone && w.noDelete) || (!c.Tombstone && w.noPut) {
				return
			}
			h.touch(w, b.event(i))
		})
	}
}

// offerTouched offers what was collected. The header of a response has the revision of its last event, but at least header.
func (h *Hub) offerTouched(header int64, counts *matchCounts) {
	for i := range h.touched {
		t := &h.touched[i]
		if h.offer(t.w, header, t.events) {
			counts.taken++
		} else {
			counts.refused++
		}
		clear(t.events)
		t.w, t.events = nil, t.events[:0]
	}
	h.touched = h.touched[:0]
}

// touch records an event for a watcher. The event slices are reused.
func (h *Hub) touch(w *Watcher, e *Event) {
	if w.touchedIndex == 0 {
		n := len(h.touched)
		h.touched = slices.Grow(h.touched, 1)[:n+1]
		h.touched[n].w = w
		w.touchedIndex = int32(n + 1)
	}
	t := &h.touched[w.touchedIndex-1]
	t.events = append(t.events, e)
}

// offer gives a watcher the events of whole revisions. It returns false if the stream is full.
func (h *Hub) offer(w *Watcher, header int64, events []*Event) bool {
	s, first, last := w.stream, events[0].Revision, events[len(events)-1].Revision
	taken := s.offer(w, max(header, last), events)
	if !w.behind {
		s.signal()
	} else if !s.inStep {
		s.inStep = true
		h.heldStreams = append(h.heldStreams, s)
	}
	w.touchedIndex, w.quiet = 0, false
	switch {
	case taken:
		w.next, s.progress.known = last+1, max(s.progress.known, last)
	case w.behind:
		w.active, w.next = false, first
	default:
		w.next = first
		h.setBehind(w)
		h.synced.move(w, &h.unsynced)
	}
	return taken
}

// signal wakes the receiver of c, which has a capacity of 1.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
