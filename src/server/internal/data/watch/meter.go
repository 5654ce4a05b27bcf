package watch

import "quoin.dev/pkg/meter"

// Meter holds the metrics of a hub.
type Meter struct {
	Events meter.Counter // dequeued for sending
}

// Meter returns the hub's metrics.
func (h *Hub) Meter() *Meter { return &h.meter }

// Counts holds the numbers of streams and watchers, and the sizes of their queues.
type Counts struct {
	Streams, Watchers int
	// Behind is the number of unsynced watchers.
	Behind int
	// WaitingEvents and WaitingBytes measure the events queued in all streams.
	WaitingEvents, WaitingBytes int
	// InboxBytes is the size of the changes queued for the dispatcher.
	InboxBytes int
}

// Counts returns the current counts. It visits every stream.
func (h *Hub) Counts() Counts {
	h.inbox.mu.Lock()
	c := Counts{InboxBytes: h.inbox.bytes}
	h.inbox.mu.Unlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	c.Streams, c.Behind, c.Watchers = len(h.open), h.unsynced.count, h.unsynced.count+h.synced.count
	for s := range h.open {
		s.mu.Lock()
		c.WaitingEvents += s.events
		c.WaitingBytes += s.bytes
		s.mu.Unlock()
		h.yield()
	}
	return c
}
