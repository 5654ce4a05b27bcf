package watch

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/server/internal/limits/budget"
)

// Limits of a stream's queue. A full stream accepts no events until it is half empty; its watchers then catch up. Each stream
// gets a bounded share of totalStreamBytes, since stalled clients may all be at different revisions and share no events
// (etcd#16839).
const (
	totalStreamBytes = 1 << 30
	minStreamBytes   = 64 << 10
	maxStreamBytes   = 4 << 20
	streamEvents     = 16 << 10
	// streamReplies is the number of queued control replies at which the stream stops accepting requests.
	streamReplies = 1 << 10
	// replyRevisions and replyBytes bound what is joined into one reply.
	replyRevisions = 1000
	replyBytes     = 1 << 20
	// eventBytes and watcherBytes are what an event and a watcher take besides their keys and values.
	eventBytes   = budget.ReferenceBytes
	watcherBytes = 256
)

// CopiedBytes is the size up to which an event is cheaper to copy into each response than to share. Those count for each stream.
const CopiedBytes = 256

// errBusy has the code after which clients resume their watches.
var errBusy = status.Error(codes.Unavailable, status.Convert(budget.ErrBusy).Message())

// Reply is one watch response.
type Reply struct {
	ID       int64
	Revision int64 // of the header
	// Created and Canceled are as in a WatchResponse, Reason and CompactRevision say why.
	Created, Canceled bool
	Reason            string
	CompactRevision   int64
	Fragment          bool // the watcher accepts fragmented responses
	// Frames are the events, each as field of a WatchResponse. The slice and its elements are shared and must not be changed.
	Frames [][]byte
}

// Stream is the queue of replies to the watchers of one client stream. Hub methods fill it, Next empties it.
type Stream struct {
	hub   *Hub
	guard Guard        // nil: the client may watch everything
	hold  *budget.Hold // nil: only the limits above apply
	rest  *entry       // dequeued, but only partly returned by Next
	// Hub.mu guards this group of fields.
	watchers map[int64]*Watcher
	doomed   map[int64]doomedWatcher // nil unless a timer runs
	nextID   int64
	behind   []*Watcher // the unsynced watchers
	inStep   bool       // it is in Hub.heldStreams
	asleep   bool       // it is in flood.asleep
	closed   bool

	progress progressState

	wake chan struct{} // signalled when there is a reply to send
	sent chan struct{} // signalled when a control reply was dequeued

	mu          sync.Mutex // innermost
	first, last *entry     // the queue of unsent entries
	epoch       uint64     // entries of older epochs accept no more events
	bytes       int
	events      int
	control     int // number of queued replies without events
	full        bool
	sharing     bool // the last dequeued entry awaits handedOver
	denied      int  // the size of the last events that the budget did not grant; 0 once it grants any
	held        bool // a catch-up step is adding events, which go out together when it is over
}

// ChargeTo makes the stream's watchers and queued events count against a memory budget. Events that it does not grant are delayed.
// Call it before Watch.
func (s *Stream) ChargeTo(h *budget.Hold) { s.hold = h }

// Next blocks until there is a reply or ctx is done. On each tick it queues progress notifications for idle watchers. Only one
// goroutine may call it. It also fails if the guard does, or if the budget refuses the previous values of one revision.
func (s *Stream) Next(ctx context.Context, tick <-chan time.Time) (Reply, error) {
	for reservedBytes := 0; ; {
		s.advance()
		if err := s.enforce(); err != nil {
			return Reply{}, err
		}
		if e := s.rest; e != nil && e.dropped {
			s.rest = nil
			e.free()
			continue
		}
		if e := s.rest; e != nil {
			r, o := s.reply(e, reservedBytes)
			if o != (obstacle{}) {
				if err := s.overcome(ctx, o); err != nil {
					return Reply{}, err
				}
				reservedBytes = max(reservedBytes, o.bytes)
				continue
			}
			s.hub.meter.Events.Add(uint64(len(r.Frames)))
			if e.replied += len(r.Frames); e.replied == len(e.events) {
				s.rest = nil
				e.free()
			}
			return r, nil
		}
		if s.continueTick() {
			continue
		}
		select {
		case <-s.wake:
		case <-tick:
			s.Tick()
		case <-ctx.Done():
			return Reply{}, ctx.Err()
		}
	}
}

// advance ends the previous reply, and dequeues an entry unless one is partly returned.
func (s *Stream) advance() {
	if s.rest == nil {
		s.rest = s.pop()
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rest.replied > 0 {
		s.handedOver()
	}
}

// overcome waits until a reply can be built.
func (s *Stream) overcome(ctx context.Context, o obstacle) error {
	if o.bytes > 0 {
		err := s.hold.Reserve(ctx, int64(o.bytes))
		if errors.Is(err, budget.ErrBusy) {
			return errBusy
		}
		return err
	}
	select {
	case <-o.store:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Ready blocks until the stream can accept another request. This applies backpressure to a client that does not read responses.
func (s *Stream) Ready(ctx context.Context) error {
	for {
		s.mu.Lock()
		ready := s.control < streamReplies
		s.mu.Unlock()
		if ready {
			return nil
		}
		select {
		case <-s.sent:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *Stream) pop() *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handedOver()
	e := s.first
	if e == nil || (s.held && e.control == nil) {
		return nil
	}
	if s.first = e.next; s.first == nil {
		s.last = nil
	}
	s.bytes -= e.bytes
	s.events -= len(e.events)
	s.sharing = s.hold.Dequeue(&e.memory)
	if e.control != nil {
		s.control--
		signal(s.sent)
	}
	if e.w != nil && e.w.open == e {
		e.w.open = nil
	}
	if s.full && s.bytes <= s.hub.streamBytes()/2 && s.events <= streamEvents/2 {
		s.full = false
		s.hub.wakeCatchUp()
	} else if s.denied > 0 && s.first == nil {
		s.hub.wakeCatchUp()
	}
	return e
}

// handedOver reports to the budget that the caller of Next is done with the last dequeued entry. The caller holds mu.
func (s *Stream) handedOver() {
	if s.sharing {
		s.sharing = false
		s.hold.HandedOver()
	}
}

// returnMemory ends the charge for the queue of a closed stream.
func (s *Stream) returnMemory() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handedOver()
	for e := s.first; e != nil; e = e.next {
		s.sharing = s.hold.Dequeue(&e.memory)
		s.handedOver()
	}
}

// queueControl queues a reply without events. Later events never overtake it.
func (s *Stream) queueControl(r Reply) {
	s.mu.Lock()
	s.epoch++
	s.control++
	s.push(newControlEntry(r))
	s.mu.Unlock()
	s.signal()
}

// release lets the stream send the events that a catch-up step has queued. The caller signals.
func (s *Stream) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = false
}

// offer queues the events of whole revisions, all or none: false means that the stream is full. The caller signals, or
// releases the stream if the watcher is behind.
func (s *Stream) offer(w *Watcher, revision int64, events []*Event) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.open != nil {
		w.open.revision = w.open.lastRevision() // its header may cover these events, which it may not get
	}
	if s.full {
		return false
	}
	bytes, revisions, shared := 0, 0, s.hub.shared[:0]
	for i, ev := range events {
		if bytes += len(ev.frame); i == 0 || ev.Revision != events[i-1].Revision {
			revisions++
		}
		if len(ev.frame) > CopiedBytes {
			shared = append(shared, &ev.memory)
		}
	}
	e := w.open
	joins := e != nil && e.epoch == s.epoch && e.revisions+revisions <= replyRevisions && e.bytes < replyBytes
	if !joins {
		e = newEventsEntry(w, s.epoch)
	}
	granted := s.hold.Queue(&e.memory, chargeOf(bytes, len(events)), shared, !w.behind)
	clear(shared)
	s.hub.shared = shared
	if !granted {
		s.denied = int(chargeOf(bytes, len(events)))
		s.hub.wakeCatchUp()
		return false
	}
	s.denied = 0
	w.resume = events[len(events)-1].Revision + 1
	if !joins {
		w.open = e
		s.push(e)
	}
	s.held = s.held || w.behind
	e.revision = revision
	e.events = append(e.events, events...)
	e.revisions += revisions
	e.bytes += bytes
	s.bytes += bytes
	s.events += len(events)
	s.full = s.bytes >= s.hub.streamBytes() || s.events >= streamEvents
	return true
}

// chargeOf returns the memory that queued events take, given the size of their frames.
func chargeOf(frameBytes, events int) int64 { return int64(frameBytes + events*eventBytes) }

// hasRoom reports whether the stream accepts events. The caller holds Hub.mu.
func (s *Stream) hasRoom() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.full && s.denied > 0 && !s.hold.HasRoom(int64(s.denied)) {
		s.hub.starved.Store(true)
		return false
	}
	return !s.full
}

// canCollect reports whether the queue is far from full.
func (s *Stream) canCollect() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.events < streamEvents/2 && s.bytes < s.hub.streamBytes()/2
}

// push appends an entry; the caller holds mu.
func (s *Stream) push(e *entry) {
	if s.last == nil {
		s.first = e
	} else {
		s.last.next = e
	}
	s.last = e
}

// signal wakes the goroutine in Next.
func (s *Stream) signal() { signal(s.wake) }
