package watches

import (
	"encoding/binary"
	"slices"
	"sync/atomic"

	"google.golang.org/protobuf/encoding/protowire"

	"quoin.dev/api/mvccpb"

	pb "quoin.dev/api/etcdserverpb"
)

const (
	// batchOverheadBytes is the approximate memory overhead per batch.
	batchOverheadBytes = 256
	// replyRevisions and replyBytes bound the batches that are merged into one response.
	replyRevisions = 1000
	replyBytes     = 1 << 20
	// shortReplyBytes replaces replyBytes while memory is short.
	shortReplyBytes = 4 << 10
	// maxHistoryRevisions bounds the revisions that a feed keeps, however small they are.
	maxHistoryRevisions = 1 << 16
)

// batch holds the events of one revision, encoded once for all watchers.
type batch struct {
	revision int64
	header   []byte       // of the upstream response, encoded as a WatchResponse field
	events   []byte       // encoded as WatchResponse fields
	ends     []int32      // where each event ends
	holders  atomic.Int32 // the history, and the messages that are not sent yet; see memory
	last     atomic.Pointer[message]
}

// size includes the copy of a small batch in its last message.
func (b *batch) size() int {
	return cap(b.events) + min(len(b.events), copiedBytes) + 4*cap(b.ends) + batchOverheadBytes
}

// add encodes more events of the revision.
func (b *batch) add(events []*mvccpb.Event) error {
	size := 0
	for _, e := range events {
		size += protowire.SizeTag(eventsField) + protowire.SizeBytes(e.SizeVT())
	}
	b.events = slices.Grow(b.events, size)
	for _, e := range events {
		n := e.SizeVT()
		b.events = protowire.AppendTag(b.events, eventsField, protowire.BytesType)
		b.events = protowire.AppendVarint(b.events, uint64(n))
		at := len(b.events)
		b.events = b.events[:at+n]
		if _, err := e.MarshalToSizedBufferVT(b.events[at:]); err != nil {
			return err
		}
		b.ends = append(b.ends, int32(len(b.events)))
	}
	return nil
}

// encodeHeader encodes a header as a WatchResponse field.
func encodeHeader(h *pb.ResponseHeader) []byte {
	encoded, err := h.MarshalVT()
	if err != nil {
		panic("watches: failed to encode a response header: " + err.Error())
	}
	b := protowire.AppendTag(make([]byte, 0, len(encoded)+binary.MaxVarintLen64), headerField, protowire.BytesType)
	return protowire.AppendBytes(b, encoded)
}

// history holds a feed's most recent batches in revision order. Each batch has a sequence number, which readers use as a cursor.
type history struct {
	memory  *memory
	batches []*batch
	first   uint64 // sequence number of batches[0]
	from    int64  // the history is complete from this revision on
	bytes   int
}

func (h *history) end() uint64 { return h.first + uint64(len(h.batches)) }

// add appends a batch and evicts the oldest ones while the size exceeds most bytes. It never evicts sequence number keep or
// later.
func (h *history) add(b *batch, most int, keep uint64) {
	h.batches = append(h.batches, b)
	h.bytes += b.size()
	h.memory.hold(b)
	for len(h.batches) > 1 && h.first < keep && (h.bytes > most || len(h.batches) > maxHistoryRevisions) {
		h.evictBefore(h.first + 1)
	}
}

// evictBefore evicts the batches before sequence number keep.
func (h *history) evictBefore(keep uint64) {
	for ; h.first < keep; h.first++ {
		b := h.batches[0]
		h.batches[0], h.batches = nil, h.batches[1:]
		h.bytes -= b.size()
		h.from = b.revision + 1
		h.memory.release(b)
	}
	if len(h.batches) == 0 {
		h.batches = nil
	}
}

// find returns the sequence number of the first batch at or after a revision.
func (h *history) find(revision int64) uint64 {
	i, _ := slices.BinarySearchFunc(h.batches, revision, func(b *batch, revision int64) int { return int(b.revision - revision) })
	return h.first + uint64(i)
}

// read returns as many batches as fit into maxBytes, starting at from. It returns at least one unless from is h.end().
func (h *history) read(from uint64, maxBytes int) []*batch {
	b := h.batches[from-h.first:]
	bytes := 0
	for i := range b {
		if bytes += len(b[i].events); i == replyRevisions || i > 0 && bytes > maxBytes {
			b = b[:i]
			break
		}
	}
	return slices.Clone(b)
}
