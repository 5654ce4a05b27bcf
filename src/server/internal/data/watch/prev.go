package watch

import (
	"context"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"

	"quoin.dev/pkg/damage"
	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/storage/mvcc"
)

// prevCacheBytes bounds the frames with previous values that are kept for further watchers.
const prevCacheBytes = 4 << 20

// prevFrame is the frame of an event with the key's previous value. It may be far larger than the event, so queues do not keep it.
type prevFrame struct {
	frame  []byte
	memory budget.Shared
}

// prevCache keeps the newest frames with previous values in their events.
type prevCache struct {
	mu     sync.Mutex // innermost
	events []*Event   // oldest first
	bytes  int
}

// frameOf returns the frame of e with the key's previous value, if there is one and it is not compacted. It returns nil if that
// value is damaged. earlier holds the events that a watcher gets just before this one.
func (c *prevCache) frameOf(e *Event, store *mvcc.Store, earlier []*Event) *prevFrame {
	if p := e.withPrev.Load(); p != nil {
		return p
	}
	e.building.Lock()
	defer e.building.Unlock()
	if p := e.withPrev.Load(); p != nil {
		return p
	}
	frame := e.buildWithPrev(store, earlier)
	if frame == nil {
		return nil
	}
	p := &prevFrame{frame: frame, memory: budget.Shared{Bytes: int64(len(frame))}}
	c.add(e, p)
	return p
}

func (c *prevCache) add(e *Event, p *prevFrame) {
	size := func(e *Event, p *prevFrame) int { return 4*eventBytes + len(e.frame) + len(p.frame) }
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.bytes += size(e, p); c.bytes > prevCacheBytes && len(c.events) > 0; c.events = c.events[1:] {
		c.bytes -= size(c.events[0], c.events[0].withPrev.Swap(nil))
		c.events[0] = nil
	}
	c.events = append(c.events, e)
	e.withPrev.Store(p)
}

func (e *Event) buildWithPrev(store *mvcc.Store, earlier []*Event) []byte {
	if n := len(earlier); n > 0 && e.replaces(earlier[n-1]) && e.Revision > store.CompactRevision() {
		return e.join(payload(payload(earlier[n-1].frame))) // a put has no other field than its key-value
	}
	frame := e.frame
	_, err := store.Range(context.Background(), e.Key, nil, mvcc.RangeOptions{Revision: e.Revision - 1}, func(prev []byte) error {
		frame = e.join(prev)
		return nil
	})
	if damage.As(err) != nil {
		return nil
	}
	return frame
}

// replaces reports whether a watcher's previous event has the previous value. That spares the replay of a busy key most of its reads.
func (e *Event) replaces(previous *Event) bool {
	return !previous.Delete && previous.Revision < e.Revision && string(previous.Key) == string(e.Key)
}

// join returns the frame of e with the given previous key-value.
func (e *Event) join(prev []byte) []byte {
	var space [16]byte
	head := protowire.AppendTag(space[:0], eventPrevKVField, protowire.BytesType)
	return frameOf(payload(e.frame), protowire.AppendVarint(head, uint64(len(prev))), prev)
}

// payload returns the content of a length-delimited field.
func payload(field []byte) []byte {
	_, _, tag := protowire.ConsumeTag(field)
	content, _ := protowire.ConsumeBytes(field[tag:])
	return content
}
