package rpc

import (
	"sync/atomic"

	"google.golang.org/grpc/mem"

	"quoin.dev/server/internal/budget"
)

// reportBytes is the step in which a message is reported as sent.
const reportBytes = 256 << 10

// outgoing is an encoded message that stays charged until gRPC frees it, which it does as the client reads. It implements
// vtcodec.BufferMarshaler.
type outgoing struct {
	buffers mem.BufferSlice
	last    piece
}

// piece is a buffer that reports itself, and the unreported buffers before it, as sent when it is freed.
type piece struct {
	mem.Buffer
	hold      *budget.Hold
	bytes     int64
	extraRefs atomic.Int32
}

// track charges h with the message and returns its size. It takes ownership of buffers.
func (o *outgoing) track(h *budget.Hold, buffers mem.BufferSlice) (bytes int64) {
	var unreported, largest int64
	for i, b := range buffers {
		unreported += int64(b.Len())
		p := &o.last
		if i < len(buffers)-1 {
			if unreported < reportBytes {
				continue
			}
			p = new(piece)
		}
		p.Buffer, p.hold, p.bytes = b, h, unreported
		buffers[i] = p
		bytes, largest, unreported = bytes+unreported, max(largest, unreported), 0
	}
	o.buffers = buffers
	h.Sending(bytes, largest)
	return bytes
}

// MarshalBuffers hands the buffers to gRPC.
func (o *outgoing) MarshalBuffers() (mem.BufferSlice, error) {
	buffers := o.buffers
	o.buffers = nil
	return buffers, nil
}

// Ref implements mem.Buffer.
func (p *piece) Ref() { p.extraRefs.Add(1) }

// Free implements mem.Buffer.
func (p *piece) Free() {
	if p.extraRefs.Add(-1) < 0 {
		p.Buffer.Free()
		p.Buffer = nil // the message outlives its pieces
		p.hold.Sent(p.bytes)
	}
}
