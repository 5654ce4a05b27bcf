package watch

import (
	"sync"

	"quoin.dev/server/internal/limits/budget"
)

// pooledEvents bounds the capacity for events that a recycled entry keeps.
const pooledEvents = 16

// entry is a queued reply: a control reply, or the events of one watcher. Events can be appended to it until a control reply is
// queued behind it.
type entry struct {
	next    *entry // in the queue
	control *Reply

	w         *Watcher
	revision  int64 // of the header: the watcher has no event up to there that follows this entry
	events    []*Event
	one       [1]*Event // inline storage for the common case of one event
	replied   int       // events that were returned in earlier replies
	revisions int
	bytes     int
	memory    budget.Events
	epoch     uint64
	dropped   bool // the client may no longer get it
}

// Entries and control replies are recycled, since there is one for every response.
var (
	entryPool   = sync.Pool{New: func() any { return new(entry) }}
	controlPool = sync.Pool{New: func() any { return new(Reply) }}
)

// newControlEntry returns an entry for a reply without events.
func newControlEntry(r Reply) *entry {
	e := entryPool.Get().(*entry)
	e.control = controlPool.Get().(*Reply)
	*e.control = r
	return e
}

// newEventsEntry returns an empty entry for the events of w.
func newEventsEntry(w *Watcher, epoch uint64) *entry {
	e := entryPool.Get().(*entry)
	e.w, e.epoch = w, epoch
	if e.events == nil {
		e.events = e.one[:0]
	}
	return e
}

func (e *entry) lastRevision() int64 { return e.events[len(e.events)-1].Revision }

// isProgress reports whether the entry is a progress notification.
func (e *entry) isProgress() bool {
	return e.control != nil && !e.control.Created && !e.control.Canceled
}

// free recycles a dequeued entry.
func (e *entry) free() {
	if e.control != nil {
		controlPool.Put(e.control)
	}
	var events []*Event
	if cap(e.events) <= pooledEvents {
		clear(e.events)
		events = e.events[:0]
	}
	*e = entry{events: events}
	entryPool.Put(e)
}

// The size of the previous values in a reply is not known in advance.
const (
	// sharedPrevBytes is the size from which a reply shares their charge with other streams.
	sharedPrevBytes = 4 << 10
	// unreservedPrevBytes is how much of them a reply may have without a reservation. Only one revision can have more.
	unreservedPrevBytes = 8 << 20
)

// obstacle is why a reply cannot be built yet. The zero value is none.
type obstacle struct {
	store <-chan struct{} // closed when there is a store again
	bytes int             // the memory to reserve
}

// reply builds the Reply for a dequeued entry. Previous values come from the store, and a reply with them may hold only the next few
// revisions. reservedBytes is what an earlier obstacle has asked for.
func (s *Stream) reply(e *entry, reservedBytes int) (Reply, obstacle) {
	if e.control != nil {
		return *e.control, obstacle{}
	}
	r := Reply{ID: e.w.id, Revision: e.revision, Fragment: e.w.fragment}
	switch {
	case e.w.prevKV:
		return s.addWithPrev(r, e, reservedBytes)
	case len(e.events) == 1:
		r.Frames = e.events[0].alone[:]
	default:
		r.Frames = make([][]byte, len(e.events))
		for i, ev := range e.events {
			r.Frames[i] = ev.frame
		}
	}
	return r, obstacle{}
}

func (s *Stream) addWithPrev(r Reply, e *entry, reservedBytes int) (Reply, obstacle) {
	h := s.hub
	h.storeMu.RLock()
	defer h.storeMu.RUnlock()
	if h.reattached != nil {
		return Reply{}, obstacle{store: h.reattached}
	}
	events, prevBytes, builtBytes := e.events[e.replied:], 0, 0
	mostBytes := max(reservedBytes, unreservedPrevBytes)
	var shared []*budget.Shared
	r.Frames = make([][]byte, 0, len(events))
	for i, ev := range events {
		if prevBytes > 0 && ev.Revision != events[i-1].Revision &&
			(prevBytes >= 2*replyBytes || !s.hold.HasRoom(int64(e.bytes+prevBytes))) {
			r.Revision = events[i-1].Revision
			break
		}
		if ev.created {
			r.Frames = append(r.Frames, ev.frame)
			continue
		}
		p := h.prevs.frameOf(ev, h.store, events[:i])
		if p == nil {
			return Reply{}, obstacle{store: make(chan struct{})} // the member is about to end the stream, and the client resumes elsewhere
		}
		prevBytes += len(p.frame) - len(ev.frame)
		if builtBytes += len(p.frame); builtBytes > mostBytes {
			continue // only measures the rest
		}
		r.Frames = append(r.Frames, p.frame)
		if builtBytes > sharedPrevBytes && len(p.frame) > CopiedBytes {
			shared = append(shared, &p.memory)
		}
	}
	if builtBytes > mostBytes {
		return Reply{}, obstacle{bytes: builtBytes}
	}
	if len(shared) > 0 && reservedBytes == 0 && s.hold != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.hold.Share(shared)
		s.sharing = true
	}
	return r, obstacle{}
}
