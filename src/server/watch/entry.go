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

// reply builds the Reply for a dequeued entry. Previous values come from the store. While that is being replaced, reply returns a
// channel to wait for instead. Their size is not known in advance, so a reply with them may hold only the next few revisions.
func (h *Hub) reply(e *entry) (_ Reply, wait <-chan struct{}) {
	if e.control != nil {
		return *e.control, nil
	}
	r := Reply{ID: e.w.id, Revision: e.revision, Fragment: e.w.fragment}
	if e.w.prevKV {
		h.storeMu.RLock()
		defer h.storeMu.RUnlock()
		if h.reattached != nil {
			return Reply{}, h.reattached
		}
	} else if len(e.events) == 1 {
		r.Frames = e.events[0].alone[:]
		return r, nil
	}
	events, prevBytes := e.events[e.replied:], 0
	r.Frames = make([][]byte, 0, len(events))
	for i, ev := range events {
		frame := ev.frame
		if e.w.prevKV {
			if prevBytes > 0 && ev.Revision != events[i-1].Revision &&
				(prevBytes >= 2*replyBytes || !e.w.stream.hold.HasRoom(int64(e.bytes+prevBytes))) {
				r.Revision = events[i-1].Revision
				break
			}
			if frame = ev.frameWithPrev(h.store, events[:i]); frame == nil {
				return Reply{}, make(chan struct{}) // the member is about to end the stream, and the client resumes elsewhere
			}
			prevBytes += len(frame) - len(ev.frame)
		}
		r.Frames = append(r.Frames, frame)
	}
	return r, nil
}
