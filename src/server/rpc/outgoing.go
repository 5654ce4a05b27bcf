package rpc

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc/mem"

	"quoin.dev/server/internal/limits/budget"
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
	hold        *budget.Hold
	bytes       int64
	stream      context.Context // set in the last piece only
	refs, frees atomic.Int32    // calls of Ref and Free
}

// track charges h with the message and returns its size. It takes ownership of buffers.
func (o *outgoing) track(stream context.Context, h *budget.Hold, buffers mem.BufferSlice) (bytes int64) {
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
	o.buffers, o.last.stream = buffers, stream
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
func (p *piece) Ref() { p.refs.Add(1) }

// Free implements mem.Buffer.
func (p *piece) Free() {
	switch frees, refs := p.frees.Add(1), p.refs.Load(); {
	case frees > refs:
		p.Buffer.Free()
		p.Buffer = nil // the message outlives its pieces
		p.hold.Sent(p.bytes)
	case refs == 1 && p.stream != nil && p.stream.Err() != nil:
		// SendMsg has queued the message, the connection's writer has not taken it up, and the stream is already reset. The writer
		// may then drop the message without freeing it.
		p.hold.Release()
	}
}
