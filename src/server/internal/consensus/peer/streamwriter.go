package peer

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"go.etcd.io/raft/v3/raftpb"
)

// streamKind is one of the two streams; its value is its name in the path.
type streamKind string

const (
	streamMessage streamKind = "message"
	streamApp     streamKind = "msgapp"
)

// offerResult is the result of trying to queue a message.
type offerResult int

const (
	offerTaken offerResult = iota
	offerFull
	offerClosed // the stream has no connection
)

var (
	errReplaced    = errors.New("the peer opened a new stream")
	errSilent      = errors.New("the stream from the peer has timed out")
	errNotAdmitted = errors.New("the peer is now excluded from the cluster")
)

// streamWriter writes one stream to a peer, over whichever connection the peer has dialled last.
type streamWriter struct {
	p        *peer
	kind     streamKind
	queue    *queue
	dialled  chan *outgoing
	newest   atomic.Pointer[outgoing]
	attached atomic.Bool
	buf      []byte // only run's goroutine uses it
}

// outgoing is a response body that a writer may write to until it closes done. The handler which owns the body waits for
// that, since nobody may use the body after the handler has returned.
type outgoing struct {
	w       http.ResponseWriter
	control *http.ResponseController
	// ctx is cancelled when the peer disconnects, redials or is removed. Cancellation also aborts a blocked write.
	ctx  context.Context
	end  context.CancelCauseFunc
	done chan struct{}
}

func newStreamWriter(p *peer, kind streamKind) *streamWriter {
	return &streamWriter{
		p: p, kind: kind,
		queue:   newQueue(streamQueueLen, p.t.cfg.QueueBytes),
		dialled: make(chan *outgoing),
	}
}

// offer queues m if the peer has dialled this stream. A message queued just as the connection breaks is sent on the next
// connection; raft tolerates stale messages.
func (w *streamWriter) offer(m *raftpb.Message) offerResult {
	if !w.attached.Load() {
		return offerClosed
	}
	return w.queue.offer(m)
}

// serve replaces the writer's connection and blocks until the writer is done with the new one, at the latest when admitted ends.
func (w *streamWriter) serve(admitted context.Context, rw http.ResponseWriter, r *http.Request) {
	ctx, end := context.WithCancelCause(r.Context())
	defer end(nil)
	defer onDone(w.p.ctx, func() { end(context.Cause(w.p.ctx)) })()
	defer onDone(admitted, func() { end(errNotAdmitted) })()
	out := &outgoing{w: rw, control: http.NewResponseController(rw), ctx: ctx, end: end, done: make(chan struct{})}
	defer w.newest.CompareAndSwap(out, nil)
	if old := w.newest.Swap(out); old != nil {
		old.end(errReplaced)
	}
	select {
	case w.dialled <- out:
		<-out.done
	case <-ctx.Done():
	}
}

// disconnect ends the writer's connection, if it has one. The peer dials again.
func (w *streamWriter) disconnect(cause error) {
	if out := w.newest.Load(); out != nil {
		out.end(cause)
	}
}

func (w *streamWriter) run() {
	for {
		select {
		case out := <-w.dialled:
			err := w.write(out)
			w.attached.Store(false)
			close(out.done)
			w.dropQueued()
			w.p.log.Info("stopped writing a stream to peer", zap.String("stream", string(w.kind)), zap.Error(err))
		case <-w.p.ctx.Done():
			return
		}
	}
}

// write serves one connection until it breaks or its context ends; it never returns nil.
func (w *streamWriter) write(out *outgoing) error {
	release := onDone(out.ctx, func() { out.setDeadline(time.Unix(1, 0)) })
	defer func() {
		release()
		// Give the server time to write the end of the response. Over TLS a partial write is worse than none.
		out.setDeadline(time.Now().Add(w.p.t.cfg.WriteTimeout))
	}()
	enc := w.newEncoder()
	beat := time.NewTicker(w.p.t.cfg.ReadTimeout / 3)
	defer beat.Stop()
	w.attached.Store(true)
	for {
		var err error
		select {
		case m := <-w.queue.messages:
			w.queue.taken(m)
			if out.ctx.Err() != nil { // select may pick this case even after cancellation
				w.p.t.observer.SendFailed(w.p.id)
				w.p.t.notSent(m)
				return context.Cause(out.ctx)
			}
			err = w.writeBatch(out, enc, m)
		case <-beat.C:
			w.buf = enc.encode(w.buf[:0], linkHeartbeat)
			err = w.flush(out)
		case <-out.ctx.Done():
			return context.Cause(out.ctx)
		}
		if err != nil {
			w.p.t.observer.SendFailed(w.p.id)
			w.p.t.cfg.Raft.ReportUnreachable(w.p.id)
			return err
		}
	}
}

func (w *streamWriter) newEncoder() encoder {
	if w.kind == streamApp {
		return new(appEncoder)
	}
	return messageEncoder{}
}

// writeBatch writes m and whatever is queued behind it, and flushes as soon as the queue is empty: a single message is on
// the wire at once, a burst shares system calls.
func (w *streamWriter) writeBatch(out *outgoing, enc encoder, m *raftpb.Message) error {
	w.buf = enc.encode(w.buf[:0], m)
	for range maxBatch - 1 {
		select {
		case m = <-w.queue.messages:
			w.queue.taken(m)
		default:
			return w.flush(out)
		}
		w.buf = enc.encode(w.buf, m)
		if len(w.buf) >= batchBytes {
			if err := w.drain(out); err != nil {
				return err
			}
		}
	}
	return w.flush(out)
}

// drain writes the buffer in chunks that a slow link can send within one deadline each.
func (w *streamWriter) drain(out *outgoing) error {
	for rest := w.buf; len(rest) > 0; {
		part := rest[:min(len(rest), writeChunkBytes)]
		out.setDeadline(time.Now().Add(w.p.t.cfg.WriteTimeout))
		// Check the context after setting the deadline, so that a concurrent cancellation is not missed.
		if out.ctx.Err() != nil {
			return context.Cause(out.ctx)
		}
		if _, err := out.w.Write(part); err != nil {
			return err
		}
		rest = rest[len(part):]
	}
	w.p.t.observer.Sent(w.p.id, len(w.buf))
	w.buf = w.buf[:0]
	if cap(w.buf) > keptBufferBytes {
		w.buf = nil
	}
	return nil
}

func (w *streamWriter) flush(out *outgoing) error {
	if err := w.drain(out); err != nil {
		return err
	}
	return out.control.Flush()
}

func (out *outgoing) setDeadline(at time.Time) {
	// Ignore the error from a writer without deadline support, such as a test's recorder.
	_ = out.control.SetWriteDeadline(at)
}

// dropQueued drops the messages queued for a broken connection, since they will be stale after a reconnect. It reports proposals
// as unsent, because raft does not retransmit them.
func (w *streamWriter) dropQueued() {
	for lost := false; ; lost = true {
		select {
		case m := <-w.queue.messages:
			w.queue.taken(m)
			w.p.t.observer.SendFailed(w.p.id)
			w.p.t.notSent(m)
		default:
			if lost {
				w.p.t.cfg.Raft.ReportUnreachable(w.p.id)
			}
			return
		}
	}
}
