// Package watch delivers key changes to watchers: every change of every revision, in order, exactly once.
//
// The applier publishes its changes without blocking. A dispatcher matches them against the synced watchers and queues the events
// in their streams. A watcher that starts at an old revision, or whose stream is full, is unsynced ("behind"). A separate
// goroutine catches it up in passes, from the recent changes in memory or from the store. It is synced again once it reaches the
// dispatcher's revision. A watcher never skips a change: if it needs a compacted revision, it is canceled and its client is
// notified.
package watch

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/mvcc"
)

// batch is what one transaction changed.
type batch struct {
	revision int64
	changes  []mvcc.Change
	events   []*Event // encoded when the first watcher wants one
	bytes    int
}

func (b *batch) event(i int) *Event {
	if b.events == nil {
		b.events = make([]*Event, len(b.changes))
	}
	if b.events[i] == nil {
		b.events[i] = newEvent(&b.changes[i])
	}
	return b.events[i]
}

// Hub connects one store with all watchers.
type Hub struct {
	logger *zap.Logger
	ctx    context.Context
	stop   context.CancelFunc
	loops  sync.WaitGroup
	meter  Meter

	// storeMu makes Detach wait for reads of the store that are in progress.
	storeMu sync.RWMutex
	store   *mvcc.Store // nil between Detach and Attach

	inbox            inbox
	streams          atomic.Int64 // number of open streams
	totalStreamBytes int64        // approximate limit on the bytes queued in all streams

	mu               sync.Mutex // taken before Stream.mu
	open             map[*Stream]struct{}
	attached         bool
	synced           matcher
	unsynced         matcher
	recent           recent
	dispatched       int64 // every batch up to this revision was matched
	passStart        int64 // start revision of the last catch-up pass
	touched          []touch
	heldStreams      []*Stream     // streams that were offered events in the current pass
	passDuration     time.Duration // of the last pass, if it read from the store
	passRevisions    int64         // revisions that this pass covered
	dispatchedAtPass int64         // value of dispatched when it ended

	catchUpWake chan struct{} // signalled when unsynced watchers may be able to make progress
}

// New returns a hub without a store.
func New(logger *zap.Logger) *Hub {
	h := &Hub{logger: logger, totalStreamBytes: totalStreamBytes, open: map[*Stream]struct{}{}, catchUpWake: make(chan struct{}, 1)}
	h.inbox.init()
	h.ctx, h.stop = context.WithCancel(context.Background())
	h.loops.Go(h.dispatch)
	h.loops.Go(h.catchUp)
	return h
}

// Close stops the hub's goroutines. Streams receive no more events.
func (h *Hub) Close() {
	h.stop()
	h.loops.Wait()
}

// Attach connects the hub to a store, at startup and after a snapshot has replaced the store. All watchers resume where they were.
func (h *Hub) Attach(store *mvcc.Store) {
	h.storeMu.Lock()
	h.store = store
	h.storeMu.Unlock()
	h.mu.Lock()
	h.attached = true
	h.dispatched = store.Revision()
	h.mu.Unlock()
	h.wakeCatchUp()
}

// Detach disconnects the store. Once it returns, the hub no longer reads from it. The applier calls it, so nothing is published
// concurrently.
func (h *Hub) Detach() {
	h.storeMu.Lock()
	h.store = nil
	h.storeMu.Unlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.attached = false
	h.inbox.take() // the next store contains these changes
	h.recent = recent{}
	h.markAllUnsynced()
	h.unsynced.all(func(w *Watcher) { w.pass = passNone })
}

// Publish queues the changes of one transaction without blocking. Calls must be in revision order.
func (h *Hub) Publish(changes []mvcc.Change) {
	if len(changes) > 0 {
		h.inbox.put(changes)
	}
}

// NewStream returns an empty stream; it has to be closed.
func (h *Hub) NewStream() *Stream {
	h.streams.Add(1)
	s := &Stream{hub: h, watchers: map[int64]*Watcher{}, wake: make(chan struct{}, 1), sent: make(chan struct{}, 1)}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.open[s] = struct{}{}
	return s
}

// Close removes the watchers of a stream.
func (s *Stream) Close() {
	s.hub.streams.Add(-1)
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	delete(s.hub.open, s)
	for _, w := range s.watchers {
		s.hub.remove(w)
	}
}

// streamBytes returns the limit on the bytes queued in one stream.
func (h *Hub) streamBytes() int {
	return int(min(max(h.totalStreamBytes/max(h.streams.Load(), 1), minStreamBytes), maxStreamBytes))
}

// startBuffering makes the inbox keep published changes when the first watcher is added. Earlier changes are not in the inbox.
func (h *Hub) startBuffering() {
	if h.inbox.watched.Swap(true) || !h.attached {
		return
	}
	h.storeMu.RLock()
	defer h.storeMu.RUnlock()
	h.recent = recent{}
	h.dispatched = h.store.Revision()
}

// remove removes a watcher from its matcher and its stream.
func (h *Hub) remove(w *Watcher) {
	if w.behind {
		h.unsynced.remove(w)
	} else {
		h.synced.remove(w)
	}
	delete(w.stream.watchers, w.id)
	if h.unsynced.count+h.synced.count == 0 {
		h.inbox.watched.Store(false)
	}
}

// dispatch matches batches against the synced watchers.
func (h *Hub) dispatch() {
	for {
		select {
		case <-h.inbox.wake:
		case <-h.ctx.Done():
			return
		}
		h.mu.Lock()
		batches, upTo, lost := h.inbox.take()
		if lost && h.attached && upTo > h.dispatched {
			h.recent = recent{}
			h.markAllUnsynced()
			h.dispatched = upTo
			h.wakeCatchUp()
		}
		h.mu.Unlock()
		for i := range batches {
			h.mu.Lock()
			if b := &batches[i]; h.attached && b.revision > h.dispatched {
				h.match(&h.synced, b, b.revision)
				h.dispatched = b.revision
				h.recent.add(b)
			}
			h.mu.Unlock()
		}
	}
}

// touch is a watcher with the events of the batch that is being matched.
type touch struct {
	w      *Watcher
	events []*Event
}

// match offers a batch to the matching watchers in m. Watchers whose stream is full become unsynced.
func (h *Hub) match(m *matcher, b *batch, header int64) {
	for i := range b.changes {
		c := &b.changes[i]
		m.each(c.Key, func(w *Watcher) {
			if w.next > b.revision || (w.behind && w.pass != passActive) || (c.Tombstone && w.noDelete) || (!c.Tombstone && w.noPut) {
				return
			}
			h.touch(w, b.event(i))
		})
	}
	for i := range h.touched {
		t := &h.touched[i]
		h.offer(t.w, b, header, t.events)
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

// offer gives a watcher its events of a batch.
func (h *Hub) offer(w *Watcher, b *batch, header int64, events []*Event) {
	taken := w.stream.offer(w, header, events)
	if w.behind {
		h.heldStreams = append(h.heldStreams, w.stream) // released when the pass is over
	} else {
		w.stream.signal()
	}
	w.touchedIndex, w.quiet = 0, false
	switch {
	case taken:
		w.next = b.revision + 1
	case w.behind:
		w.pass, w.next = passNone, b.revision
	default:
		w.behind, w.pass, w.next = true, passNone, b.revision
		h.synced.move(w, &h.unsynced)
	}
}

// markAllUnsynced makes every synced watcher catch up, starting after the dispatched revision.
func (h *Hub) markAllUnsynced() {
	var all []*Watcher
	h.synced.all(func(w *Watcher) { all = append(all, w) })
	for _, w := range all {
		w.behind, w.pass, w.next = true, passNone, max(w.next, h.dispatched+1)
		h.synced.move(w, &h.unsynced)
	}
}

// wakeCatchUp wakes the goroutine that lets watchers catch up.
func (h *Hub) wakeCatchUp() {
	select {
	case h.catchUpWake <- struct{}{}:
	default:
	}
}

// reply builds the Reply for a dequeued entry.
func (h *Hub) reply(e *entry) Reply {
	if e.control != nil {
		return *e.control
	}
	r := Reply{ID: e.w.id, Revision: e.revision, Fragment: e.w.fragment, Frames: make([][]byte, len(e.events))}
	if e.w.prevKV {
		h.storeMu.RLock()
		defer h.storeMu.RUnlock()
	}
	for i, ev := range e.events {
		if r.Frames[i] = ev.frame; e.w.prevKV && h.store != nil {
			r.Frames[i] = ev.frameWithPrev(h.store)
		}
	}
	return r
}
