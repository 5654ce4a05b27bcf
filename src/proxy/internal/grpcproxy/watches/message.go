package watches

import (
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
)

// Field numbers of a WatchResponse.
const (
	headerField   = 1
	watchIDField  = 2
	fragmentField = 7
	eventsField   = 11
)

// copiedBytes is the size below which events are copied into the message: one small buffer is cheaper than two.
const copiedBytes = 1 << 10

// bufferOverheadBytes is what a buffer takes besides its content, here and in gRPC.
const bufferOverheadBytes = 64

// message is an encoded WatchResponse with events. All messages that contain a batch share its encoded events.
type message struct {
	watchID  int64
	buffers  mem.BufferSlice
	ownBytes int // not shared with a batch
}

// newMessage builds a message from slices of encoded events.
func newMessage(header []byte, id int64, fragment bool, events ...[]byte) *message {
	size := len(header) + 2*(1+protowire.SizeVarint(uint64(id)))
	for _, e := range events {
		if len(e) < copiedBytes {
			size += len(e)
		}
	}
	b := append(make([]byte, 0, size), header...)
	if id != 0 {
		b = protowire.AppendVarint(protowire.AppendTag(b, watchIDField, protowire.VarintType), uint64(id))
	}
	if fragment {
		b = protowire.AppendVarint(protowire.AppendTag(b, fragmentField, protowire.VarintType), 1)
	}
	m := &message{watchID: id, ownBytes: size + bufferOverheadBytes*len(events)}
	for _, e := range events {
		if len(e) < copiedBytes {
			b = append(b, e...)
			continue
		}
		if len(b) > 0 {
			m.buffers = append(m.buffers, mem.SliceBuffer(b))
		}
		m.buffers, b = append(m.buffers, mem.SliceBuffer(e)), b[len(b):]
	}
	if len(b) > 0 {
		m.buffers = append(m.buffers, mem.SliceBuffer(b))
	}
	return m
}

// message returns the batch as a response for watch id. It caches the last message: most clients have few watches, so the next
// client often uses the same id.
func (b *batch) message(id int64) *message {
	if m := b.last.Load(); m != nil && m.watchID == id {
		return m
	}
	m := newMessage(b.header, id, false, b.events)
	b.last.Store(m)
	return m
}

// sendEvents sends batches in one message, or in fragments if they are too large and the watcher accepts fragments.
func (s *stream) sendEvents(batches []*batch, id int64, fragment bool) error {
	size, most := 0, s.server.MessageBytes
	for _, b := range batches {
		size += len(b.events)
	}
	fragment = fragment && size >= most
	if len(batches) == 1 && !fragment {
		return s.send(batches[0].message(id), batches)
	}
	header := batches[len(batches)-1].header
	pieces := make([][]byte, 0, len(batches))
	if !fragment {
		for _, b := range batches {
			pieces = append(pieces, b.events)
		}
		return s.send(newMessage(header, id, false, pieces...), batches)
	}
	size = 0
	for _, b := range batches {
		from := int32(0)
		for _, end := range b.ends {
			event := b.events[from:end]
			if size += len(event); size >= most && len(pieces) > 0 {
				if err := s.send(newMessage(header, id, true, pieces...), batches); err != nil {
					return err
				}
				pieces, size = pieces[:0], len(event)
			}
			pieces, from = append(pieces, event), end
		}
	}
	return s.send(newMessage(header, id, false, pieces...), batches)
}
