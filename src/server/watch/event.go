package watch

import (
	"bytes"
	"context"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"

	"quoin.dev/pkg/damage"
	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/storage/mvcc"
)

// Field numbers of WatchResponse, mvccpb.Event and mvccpb.KeyValue, and the value of the DELETE event type.
const (
	responseEventsField = 11

	eventTypeField   = 1
	eventKVField     = 2
	eventPrevKVField = 3

	kvModRevisionField = 3

	eventTypeDelete = 1
)

// Event is one change of one key. It is encoded once and shared by all watchers.
type Event struct {
	Key      []byte
	Revision int64
	Delete   bool

	created bool      // there was no key before, hence no previous value
	frame   []byte    // encoded as a field of a WatchResponse
	alone   [1][]byte // holds frame: the Frames of every reply that has only this event

	memory budget.Shared // of both frames

	prev     sync.Once
	withPrev []byte // the frame with the previous value, built on first use
}

// newEvent encodes a change.
func newEvent(c *mvcc.Change) *Event {
	var headSpace, tailSpace [16]byte
	head, tail := headSpace[:0], tailSpace[:0]
	if c.Tombstone {
		head = protowire.AppendTag(head, eventTypeField, protowire.VarintType)
		head = protowire.AppendVarint(head, eventTypeDelete)
		// A stored tombstone holds only the key.
		tail = protowire.AppendTag(tail, kvModRevisionField, protowire.VarintType)
		tail = protowire.AppendVarint(tail, uint64(c.Revision))
	}
	head = protowire.AppendTag(head, eventKVField, protowire.BytesType)
	head = protowire.AppendVarint(head, uint64(len(c.Raw)+len(tail)))
	e := &Event{Key: c.Key, Revision: c.Revision, Delete: c.Tombstone, created: !c.Tombstone && c.Version == 1}
	e.frame = frameOf(head, c.Raw, tail)
	e.alone[0] = e.frame
	if at := bytes.Index(e.frame, c.Key); at >= 0 {
		e.Key = e.frame[at:][:len(c.Key)] // c.Key would keep the whole row in memory
	}
	e.memory.Grow(len(e.frame))
	return e
}

// frameOf joins the parts of an encoded event into a field of a WatchResponse.
func frameOf(parts ...[]byte) []byte {
	size := 0
	for _, p := range parts {
		size += len(p)
	}
	frame := make([]byte, 0, protowire.SizeTag(responseEventsField)+protowire.SizeBytes(size))
	frame = protowire.AppendTag(frame, responseEventsField, protowire.BytesType)
	frame = protowire.AppendVarint(frame, uint64(size))
	for _, p := range parts {
		frame = append(frame, p...)
	}
	return frame
}

// frameWithPrev returns the frame with the key's previous value, if there is one and it is not compacted. It returns nil if that
// value is damaged. earlier holds the events that a watcher gets just before this one.
func (e *Event) frameWithPrev(store *mvcc.Store, earlier []*Event) []byte {
	if e.created {
		return e.frame
	}
	e.prev.Do(func() {
		if n := len(earlier); n > 0 && e.replaces(earlier[n-1]) && e.Revision > store.CompactRevision() {
			e.setPrev(payload(payload(earlier[n-1].frame))) // a put has no other field than its key-value
			return
		}
		e.withPrev = e.frame
		_, err := store.Range(context.Background(), e.Key, nil, mvcc.RangeOptions{Revision: e.Revision - 1}, func(prev []byte) error {
			e.setPrev(prev)
			return nil
		})
		if damage.As(err) != nil {
			e.withPrev = nil
		}
	})
	return e.withPrev
}

// replaces reports whether a watcher's previous event has the previous value. That spares the replay of a busy key most of its reads.
func (e *Event) replaces(previous *Event) bool {
	return !previous.Delete && previous.Revision < e.Revision && string(previous.Key) == string(e.Key)
}

func (e *Event) setPrev(kv []byte) {
	var space [16]byte
	head := protowire.AppendTag(space[:0], eventPrevKVField, protowire.BytesType)
	e.withPrev = frameOf(payload(e.frame), protowire.AppendVarint(head, uint64(len(kv))), kv)
	e.memory.Grow(len(e.withPrev))
}

// payload returns the content of a length-delimited field.
func payload(field []byte) []byte {
	_, _, tag := protowire.ConsumeTag(field)
	content, _ := protowire.ConsumeBytes(field[tag:])
	return content
}
