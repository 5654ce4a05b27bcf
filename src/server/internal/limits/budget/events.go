package budget

import (
	"math"
	"slices"
	"sync/atomic"
)

// Shared is an encoded watch event. It is charged once, while any stream has it queued or is sending it.
type Shared struct {
	bytes atomic.Int64
	// Budget.mu guards the rest. charged is 0 without holders.
	holders, charged int64
}

// Grow adds to the size. An event that is held is charged for that when a stream sends it.
func (s *Shared) Grow(bytes int) { s.bytes.Add(int64(bytes)) }

// Events is the memory of the events of one queued reply. The zero value has none.
type Events struct {
	ownBytes, sharedBytes int64
	shared                []*Shared
}

// sendingEvents are shared events that have left the queue. They are sent once Hold.sent reaches the position.
type sendingEvents struct {
	shared          []*Shared
	bytes, position int64
}

// notHandedOver is the position of events that the transport does not have yet.
const notHandedOver = math.MaxInt64

// CopyEvents reports that the transport sends a copy of each event, which is then charged to each stream. Call it before Queue.
func (h *Hold) CopyEvents() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.copies = max(h.copies, 2)
}

// HasRoom reports whether Queue would accept new events of the given size for a watcher that is catching up.
func (h *Hold) HasRoom(bytes int64) bool {
	if h == nil {
		return true
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	lacking := h.lacking() + bytes*h.copies
	if lacking <= 0 {
		return true
	}
	h.client.b.mu.Lock()
	defer h.client.b.mu.Unlock()
	return h.allowsEvents(lacking, false)
}

// Queue adds events to e until Dequeue, and reports whether they are granted. Their size includes the shared ones. live means that
// the watcher is not catching up.
func (h *Hold) Queue(e *Events, bytes int64, shared []*Shared, live bool) bool {
	if h == nil {
		return true
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	ownBytes, newBytes := bytes*h.copies, int64(0)
	if h.lacking()+ownBytes <= 0 {
		h.queued, e.ownBytes = h.queued+ownBytes, e.ownBytes+ownBytes
		return true
	}
	if h.copies > 1 {
		shared = nil
	}
	b := h.client.b
	b.mu.Lock()
	defer b.mu.Unlock()
	sharedBytes := int64(0)
	for _, s := range shared {
		size := s.bytes.Load()
		sharedBytes, newBytes = sharedBytes+size, newBytes+size-s.charged
	}
	ownBytes = max(ownBytes-sharedBytes, 1) // a stream with any event has a backlog
	lacking := max(h.lacking()+ownBytes, 0)
	if !h.allowsEvents(lacking+newBytes, live) {
		return false
	}
	for _, s := range shared {
		b.share(s, 1)
	}
	h.set(&h.small, WatchEvents, h.small.bytes+lacking)
	h.queued, h.queuedShared = h.queued+ownBytes, h.queuedShared+sharedBytes
	*e = Events{e.ownBytes + ownBytes, e.sharedBytes + sharedBytes, append(e.shared, shared...)}
	return true
}

// allowsEvents requires Budget.mu as well. Only a stream that has nothing left to send can be short of memory, and so cause the
// reset of others. Any other waits for its own client.
func (h *Hold) allowsEvents(bytes int64, live bool) bool {
	b, backlog := h.client.b, h.queued+h.queuedShared+h.unsent
	used, share := b.used[WatchEvents], b.max[WatchEvents]
	switch {
	case h.released:
		return false
	case backlog > b.smallResponseBytes():
		return used+bytes <= share/2 && b.total+bytes <= b.waitAt
	case backlog > 0:
		return used+bytes <= share && b.total+bytes <= b.refuseAt
	case bytes > share/4 && used <= share/2: // a revision cannot be split, so one of any size must get through
		return b.within(WatchEvents, 0, math.MaxInt64, b.waitAt)
	case live:
		return b.within(WatchEvents, bytes, math.MaxInt64, b.refuseAt)
	}
	return b.within(WatchEvents, bytes, math.MaxInt64, b.waitAt)
}

// Dequeue reports that the events are about to be sent, or dropped. If it returns true, the caller must then call HandedOver.
func (h *Hold) Dequeue(e *Events) (shares bool) {
	if e.ownBytes == 0 {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.queued, h.queuedShared = h.queued-e.ownBytes, h.queuedShared-e.sharedBytes
	if shares = len(e.shared) > 0; shares {
		h.sending = append(h.sending, sendingEvents{shared: e.shared, position: notHandedOver})
	}
	*e = Events{}
	return shares
}

// HandedOver reports that the transport has all that it will get of the dequeued events. They stay charged until it has sent that.
func (h *Hold) HandedOver() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range h.sending {
		h.sending[i].position = min(h.sending[i].position, h.sent+h.unsent)
	}
	h.releaseSent()
}

// measureSending charges what the dequeued events have grown by, so that the message need not be charged for them. It requires mu.
func (h *Hold) measureSending() {
	last := len(h.sending) - 1
	if last < 0 || h.sending[last].position != notHandedOver {
		return
	}
	b, e := h.client.b, &h.sending[last]
	b.mu.Lock()
	defer b.mu.Unlock()
	h.sendingShared, e.bytes = h.sendingShared-e.bytes, 0
	for _, s := range e.shared {
		b.share(s, 0)
		e.bytes += s.charged
	}
	h.sendingShared += e.bytes
}

// releaseSent gives up the shared events that are sent, or all if the hold is released. It requires mu.
func (h *Hold) releaseSent() {
	for len(h.sending) > 0 && (h.released || h.sending[0].position <= h.sent) {
		b, e := h.client.b, h.sending[0]
		h.sending, h.sendingShared = slices.Delete(h.sending, 0, 1), h.sendingShared-e.bytes
		b.mu.Lock()
		for _, s := range e.shared {
			b.share(s, -1)
		}
		b.unlock()
	}
}

// share changes the number of holders of an event, and charges its current size while it has any. It requires mu.
func (b *Budget) share(s *Shared, holders int64) {
	bytes := int64(0)
	if s.holders += holders; s.holders > 0 {
		bytes = s.bytes.Load()
	}
	b.used[WatchEvents] += bytes - s.charged
	b.total += bytes - s.charged
	s.charged = bytes
}
