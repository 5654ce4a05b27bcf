package rpc

import (
	"bytes"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/data/watch"
	"quoin.dev/server/member"
)

// Field numbers of WatchResponse. Events arrive already encoded with their tag.
const (
	watchIDField              = 2
	watchCreatedField         = 3
	watchCanceledField        = 4
	watchCompactRevisionField = 5
	watchCancelReasonField    = 6
	watchFragmentField        = 7
)

// Field numbers of ResponseHeader.
const (
	headerClusterIDField = 1
	headerMemberIDField  = 2
	headerRevisionField  = 3
	headerRaftTermField  = 4
)

// watchSender writes the replies of one stream.
type watchSender struct {
	client grpc.ServerStream
	m      *member.Member
}

// send writes one reply. It fragments a large reply if the watcher allows that.
func (s *watchSender) send(r *watch.Reply) error {
	most := int(s.m.Config.Limits.MaxRequestBytes) + OverheadBytes
	frames := r.Frames
	for {
		n, more := len(frames), false
		if r.Fragment {
			n = fragmentLen(frames, most)
			more = n < len(frames)
		}
		if err := s.client.SendMsg(s.message(r, frames[:n], more)); err != nil || !more {
			return err
		}
		frames = frames[n:]
	}
}

// fragmentLen returns how many frames fit in a message smaller than most bytes, but at least one.
func fragmentLen(frames [][]byte, most int) int {
	sizeBytes := 0
	for i, f := range frames {
		if sizeBytes += len(f); sizeBytes >= most && i > 0 {
			return i
		}
	}
	return len(frames)
}

// message encodes a reply with the given part of its frames.
func (s *watchSender) message(r *watch.Reply, frames [][]byte, more bool) *watchMessage {
	h := pb.ResponseHeader{Revision: r.Revision}
	s.m.FillHeader(&h)
	return newWatchMessage(&h, r, frames, more)
}

// watchMessage is an encoded WatchResponse. It refers to its events, which all watchers share, and copies only small ones. A message
// with at most one event takes a single allocation. It implements vtcodec.BufferMarshaler.
type watchMessage struct {
	buffers mem.BufferSlice // head, then the events
	head    mem.SliceBuffer // all fields except the events

	inlineBuffers [2]mem.Buffer
	inlineHead    [48]byte
}

// newWatchMessage encodes a response. Neither the slice frames nor its elements may change afterwards.
func newWatchMessage(h *pb.ResponseHeader, r *watch.Reply, frames [][]byte, more bool) *watchMessage {
	m := new(watchMessage)
	b := appendWatchHeader(m.inlineHead[:0], h)
	b = appendVarintField(b, watchIDField, uint64(r.ID))
	b = appendVarintField(b, watchCreatedField, protowire.EncodeBool(r.Created))
	b = appendVarintField(b, watchCanceledField, protowire.EncodeBool(r.Canceled))
	b = appendVarintField(b, watchCompactRevisionField, uint64(r.CompactRevision))
	if r.Reason != "" {
		b = protowire.AppendString(protowire.AppendTag(b, watchCancelReasonField, protowire.BytesType), r.Reason)
	}
	m.head = appendVarintField(b, watchFragmentField, protowire.EncodeBool(more))

	if len(frames) > 1 && areSmall(frames) {
		frames = [][]byte{bytes.Join(frames, nil)}
	}
	m.buffers = m.inlineBuffers[:0]
	if len(frames) >= len(m.inlineBuffers) {
		m.buffers = make(mem.BufferSlice, 0, 1+len(frames))
	}
	// A pointer fits into an interface without an allocation; a slice does not.
	m.buffers = append(m.buffers, &m.head)
	for i := range frames {
		m.buffers = append(m.buffers, (*mem.SliceBuffer)(&frames[i]))
	}
	return m
}

// areSmall reports whether copying the frames costs less than having gRPC handle each one.
func areSmall(frames [][]byte) bool {
	sizeBytes := 0
	for _, f := range frames {
		sizeBytes += len(f)
	}
	return sizeBytes <= len(frames)*watch.CopiedBytes // on average
}

// MarshalBuffers returns the encoded message.
func (m *watchMessage) MarshalBuffers() (mem.BufferSlice, error) { return m.buffers, nil }

// appendWatchHeader appends h as a field of a response.
func appendWatchHeader(b []byte, h *pb.ResponseHeader) []byte {
	b = append(protowire.AppendTag(b, responseHeaderField, protowire.BytesType), 0)
	start := len(b)
	b = appendVarintField(b, headerClusterIDField, h.ClusterId)
	b = appendVarintField(b, headerMemberIDField, h.MemberId)
	b = appendVarintField(b, headerRevisionField, uint64(h.Revision))
	b = appendVarintField(b, headerRaftTermField, h.RaftTerm)
	b[start-1] = byte(len(b) - start) // at most 44, which is a varint of one byte
	return b
}

// appendVarintField appends an integer field unless it is zero.
func appendVarintField(b []byte, field protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
}
