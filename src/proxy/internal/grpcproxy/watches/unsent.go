package watches

import (
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
)

const (
	// messageOverheadBytes is what an unsent message takes besides its buffers, here and in gRPC.
	messageOverheadBytes = 384
	// minRateBytes is how much a client must read within timing.stall. Only whole messages show its progress.
	minRateBytes = 256 << 10
)

var errStalled = status.Error(codes.Unavailable, "the proxy is short of memory, and this stream was not read")

// unsent tracks the events that a stream has handed to gRPC. stream.mu guards it.
type unsent struct {
	messages []*outgoing // oldest first
	since    time.Time   // when the oldest became that
	deferred []*watcher  // they are served once all messages are sent
}

// outgoing is a message that holds its batches until gRPC frees its last buffer, which it stands in for.
type outgoing struct {
	mem.Buffer
	stream  *stream
	message *message
	batches []*batch
	refs    atomic.Int32 // beyond the first
}

// MarshalBuffers implements vtcodec.BufferMarshaler.
func (o *outgoing) MarshalBuffers() (mem.BufferSlice, error) {
	buffers := slices.Clone(o.message.buffers)
	buffers[len(buffers)-1] = o
	return buffers, nil
}

// ChargedByOwner keeps the memory budget from charging the events again for each watcher.
func (*outgoing) ChargedByOwner() {}

// Ref implements mem.Buffer.
func (o *outgoing) Ref() { o.refs.Add(1) }

// Free implements mem.Buffer.
func (o *outgoing) Free() {
	if o.refs.Add(-1) < 0 {
		o.stream.sent(o)
	}
}

func (o *outgoing) ownBytes() int64 { return int64(o.message.ownBytes + messageOverheadBytes) }

func (o *outgoing) release() {
	m := &o.stream.server.memory
	for _, b := range o.batches {
		m.release(b)
	}
	m.add(-o.ownBytes())
}

// send sends a message with events of the batches.
func (s *stream) send(m *message, batches []*batch) error {
	o := &outgoing{Buffer: m.buffers[len(m.buffers)-1], stream: s, message: m, batches: batches}
	for _, b := range batches {
		s.server.memory.hold(b)
	}
	s.server.memory.add(o.ownBytes())
	s.mu.Lock()
	if len(s.unsent.messages) == 0 {
		s.unsent.since = time.Now()
	}
	s.unsent.messages = append(s.unsent.messages, o)
	s.mu.Unlock()
	return s.client.SendMsg(o)
}

// sent releases a message, and serves the watchers that have waited for that.
func (s *stream) sent(o *outgoing) {
	s.mu.Lock()
	u := &s.unsent
	i := slices.Index(u.messages, o)
	if i < 0 { // the stream has ended
		s.mu.Unlock()
		return
	}
	u.messages, u.since = slices.Delete(u.messages, i, i+1), time.Now()
	resume := len(u.messages) == 0 && len(u.deferred) > 0
	if resume {
		s.ready, u.deferred = append(s.ready, u.deferred...), nil
	}
	s.mu.Unlock()
	o.release()
	if resume {
		s.schedule()
	}
}

// deferUntilSent reports whether the stream has unsent events, and then serves the watcher once they are sent.
func (s *stream) deferUntilSent(w *watcher) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unsent.messages) == 0 {
		return false
	}
	if !w.queued {
		w.queued = true
		s.unsent.deferred = append(s.unsent.deferred, w)
	}
	return true
}

// reset ends the stream, so that gRPC frees its messages.
func (s *stream) reset() {
	s.wasReset.Store(true)
	s.fail(errStalled)
	s.call.Reset()
}

// abandonUnsent releases the messages of a stream that has ended. After a reset they stay charged for a moment. If gRPC has not freed
// them by then, the client does not read its socket, and only closing that frees them.
func (s *stream) abandonUnsent() {
	if !s.wasReset.Load() {
		s.releaseUnsent()
		return
	}
	time.AfterFunc(s.server.timing.stall, func() {
		if s.releaseUnsent() > 0 {
			s.call.CloseConn()
		}
	})
}

// releaseUnsent releases all messages of a stream that has ended, and returns their number. gRPC may drop them without freeing them.
func (s *stream) releaseUnsent() int {
	s.mu.Lock()
	messages := s.unsent.messages
	s.unsent = unsent{}
	s.mu.Unlock()
	for _, o := range messages {
		o.release()
	}
	return len(messages)
}

// stalled reports whether the client has read no message for timing.stall.
func (s *stream) stalled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.unsent.messages) > 0 && time.Since(s.unsent.since) > s.server.timing.stall
}

// overdue reports whether the client has taken so long for a message that the stream may be reset.
func (s *stream) overdue() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unsent.messages) == 0 {
		return false
	}
	stalls := max(resetStalls, s.unsent.messages[0].message.buffers.Len()/minRateBytes)
	return time.Since(s.unsent.since) > time.Duration(stalls)*s.server.timing.stall
}
