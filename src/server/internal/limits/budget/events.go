package budget

import (
	"math"
	"slices"
)

// Shared is an encoded watch event. It is charged once, while any stream has it queued or is sending it.
type Shared struct {
	Bytes   int64 // must not change once a stream holds it
	holders int64 // Budget.mu guards it
}

// ReferenceBytes is what a stream needs for each event that it has queued or is sending, besides the event itself.
const ReferenceBytes = 64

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
		if sharedBytes += s.Bytes; s.holders == 0 {
			newBytes += s.Bytes
		}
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
		h.addSending(e.shared, e.sharedBytes)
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
	h.trim()
}

// Share charges events that exist already and are about to be sent, regardless of the limits. The caller must then call HandedOver.
func (h *Hold) Share(shared []*Shared) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.copies > 1 {
		return
	}
	b, bytes := h.client.b, int64(0)
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range shared {
		b.share(s, 1)
		bytes += s.Bytes
	}
	h.addSending(shared, bytes)
}

// addSending requires mu.
func (h *Hold) addSending(shared []*Shared, bytes int64) {
	h.sending, h.sendingShared = append(h.sending, sendingEvents{shared, bytes, notHandedOver}), h.sendingShared+bytes
	h.sendingReferences += int64(len(shared)) * ReferenceBytes
}

// releaseSent gives up the shared events that are sent, or all if the hold is released. It requires mu.
func (h *Hold) releaseSent() {
	for len(h.sending) > 0 && (h.released || h.sending[0].position <= h.sent) {
		b, e := h.client.b, h.sending[0]
		h.sending, h.sendingShared = slices.Delete(h.sending, 0, 1), h.sendingShared-e.bytes
		h.sendingReferences -= int64(len(e.shared)) * ReferenceBytes
		b.mu.Lock()
		for _, s := range e.shared {
			b.share(s, -1)
		}
		b.unlock()
	}
}

// share adds a holder of an event, or removes one if n is -1. It requires mu.
func (b *Budget) share(s *Shared, n int64) {
	if s.holders == 0 || s.holders+n == 0 {
		b.used[WatchEvents] += n * s.Bytes
		b.total += n * s.Bytes
	}
	s.holders += n
}
