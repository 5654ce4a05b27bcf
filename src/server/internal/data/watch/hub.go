// Package watch delivers key changes to watchers: every change of every revision, in order, exactly once.
//
// The applier publishes its changes without blocking. It matches small ones against the synced watchers itself, and leaves the rest
// to a dispatcher. Their events are queued in the streams.
// A watcher that starts at an old revision, or whose stream is full, is unsynced ("behind"). A separate
// goroutine catches it up in passes, from the recent changes in memory or from the store. It is synced again once it reaches the
// dispatcher's revision. A watcher never skips a change: if it needs a compacted revision, it is canceled and its client is
// notified.
package watch

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/storage/mvcc"
)

// watchersPerLock is how many watchers a long loop handles before it lets others take Hub.mu.
const watchersPerLock = 1024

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

// reuse makes b the batch of the first revision in changes.
func (b *batch) reuse(changes []mvcc.Change) {
	n := 1
	for n < len(changes) && changes[n].Revision == changes[0].Revision {
		n++
	}
	b.revision, b.changes, b.events = changes[0].Revision, changes[:n], slices.Grow(b.events[:0], n)[:n]
	clear(b.events)
}

// Hub connects one store with all watchers.
type Hub struct {
	logger *zap.Logger
	ctx    context.Context
	stop   context.CancelFunc
	loops  sync.WaitGroup
	meter  Meter

	// storeMu makes Detach wait for reads of the store that are in progress.
	storeMu    sync.RWMutex
	store      *mvcc.Store   // nil between Detach and Attach
	reattached chan struct{} // made by Detach, closed by Attach; storeMu guards it

	prevs            prevCache
	inbox            inbox
	streams          atomic.Int64 // number of open streams
	starved          atomic.Bool  // a stream waits for memory of the budget
	publishedBytes   atomic.Int64 // the size of all batches so far
	waiting          func() int   // the goroutines that wait for a CPU; tests replace it
	directVisits     int          // tests lower it
	totalStreamBytes int64        // approximate limit on the bytes queued in all streams

	mu          sync.Mutex // taken before Stream.mu
	open        map[*Stream]struct{}
	attached    bool
	synced      matcher
	unsynced    matcher
	recent      recent
	dispatched  int64                // every batch up to this revision was matched
	lagging     map[*Stream]struct{} // streams with unsynced watchers
	touched     []touch
	flood       flood
	shared      []*budget.Shared // reused by Stream.offer
	heldStreams []*Stream        // streams that were offered events in the current catch-up step
	sinceYield  int              // calls of yield since it last released mu
	asking      []*Stream        // streams whose progress requests wait for the next round

	catchUpWake chan struct{} // signalled when unsynced watchers may be able to make progress
}

// New returns a hub without a store.
func New(logger *zap.Logger) *Hub {
	h := &Hub{logger: logger, totalStreamBytes: totalStreamBytes, open: map[*Stream]struct{}{}, catchUpWake: make(chan struct{}, 1)}
	h.lagging, h.directVisits = map[*Stream]struct{}{}, directVisits
	h.flood.cpus, h.waiting = runtime.GOMAXPROCS(0), waitingGoroutines
	h.inbox.init()
	h.ctx, h.stop = context.WithCancel(context.Background())
	h.loops.Go(h.dispatch)
	h.loops.Go(h.catchUp)
	return h
}

// LimitBuffer lowers the memory for changes that are published but not dispatched yet. Beyond it, watchers read them from the store.
func (h *Hub) LimitBuffer(bytes int64) {
	h.inbox.mu.Lock()
	defer h.inbox.mu.Unlock()
	h.inbox.maxBytes = int(min(bytes, inboxBytes))
}

// Close stops the hub's goroutines and detaches the store. Streams receive no more events.
func (h *Hub) Close() {
	h.stop()
	h.loops.Wait()
	h.Detach()
}

// Attach connects the hub to a store, at startup and after a snapshot has replaced the store. All watchers resume where they were.
func (h *Hub) Attach(store *mvcc.Store) {
	h.storeMu.Lock()
	if h.store = store; h.reattached != nil {
		close(h.reattached)
		h.reattached = nil
	}
	h.storeMu.Unlock()
	h.mu.Lock()
	h.attached = true
	h.dispatched = store.Revision()
	h.mu.Unlock()
	h.wakeCatchUp()
}

// Detach disconnects the store. Once it returns, neither the hub nor its streams read from it. Nothing may be published
// concurrently.
func (h *Hub) Detach() {
	h.storeMu.Lock()
	if h.store = nil; h.reattached == nil {
		h.reattached = make(chan struct{})
	}
	h.storeMu.Unlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.attached = false
	h.inbox.take() // the next store contains these changes
	h.recent = recent{}
	h.markAllUnsynced()
}

// Publish takes the changes of one transaction without blocking. Calls must be in revision order. It keeps a shallow copy, so the bytes
// that they refer to must stay valid.
func (h *Hub) Publish(changes []mvcc.Change) {
	if len(changes) == 0 || !h.inbox.watched.Load() {
		return
	}
	b := batch{revision: changes[0].Revision, changes: slices.Clone(changes)}
	for i := range changes {
		b.bytes += changes[i].RowBytes()
	}
	h.publishedBytes.Add(int64(b.bytes))
	if !h.dispatchDirectly(b) {
		h.inbox.put(b)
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
	s.closed = true
	s.cancelAllDoomed()
	if s.progress.timer != nil {
		s.progress.timer.Stop()
	}
	for _, w := range s.watchers {
		s.hub.remove(w)
		s.hub.yield()
	}
	s.returnMemory()
}

// yield is called with mu held, once per iteration of a long loop. It briefly releases mu now and then, so anything that mu guards
// may change during the call.
func (h *Hub) yield() {
	if h.sinceYield++; h.sinceYield < watchersPerLock {
		return
	}
	h.sinceYield = 0
	h.mu.Unlock()
	runtime.Gosched() // a waiter that Unlock woke is queued on this processor
	h.mu.Lock()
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
	w.stream.hold.Keep(-w.interval().bytes())
	if w.behind {
		h.unsynced.remove(w)
		h.clearBehind(w)
	} else {
		h.synced.remove(w)
	}
	delete(w.stream.watchers, w.id)
	delete(w.stream.progress.future, w)
	if h.unsynced.count+h.synced.count == 0 {
		h.inbox.watched.Store(false)
	}
}

// wakeCatchUp wakes the goroutine that lets watchers catch up.
func (h *Hub) wakeCatchUp() { signal(h.catchUpWake) }
