package watches

import (
	"context"
	"errors"
	"io"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/proxy/internal/upstream"
)

// maxQueuedRequests bounds the queued requests of a stream. Their checks run concurrently.
const maxQueuedRequests = 16

// noMemoryReason refuses a watcher.
const noMemoryReason = "etcdserver: too many watchers for the memory of this proxy"

// request is a client request. The check of a create request starts while the request is still queued.
type request struct {
	*pb.WatchRequest
	source source
	check  *upstream.Call[checkResult] // nil for a create request if there is no memory
}

// receive reads requests until the stream ends.
func (s *stream) receive(ctx context.Context) {
	defer s.abandonChecks()
	var last *upstream.Call[checkResult]
	for {
		r, err := s.client.Recv()
		if err != nil {
			if !errors.Is(err, io.EOF) { // a client that has half-closed may still receive
				s.fail(err)
			}
			<-ctx.Done()
			return
		}
		next := &request{WatchRequest: r}
		if c := r.GetCreateRequest(); c != nil {
			next.source = newSource(c, s.token, s.leader)
		}
		if c := r.GetCreateRequest(); c != nil && s.keep(watcherBytes+next.source.keyBytes()) {
			next.check, err = s.server.startCheck(ctx, s.md, checkKey{source: next.source, start: min(c.StartRevision, 0)})
			if err != nil {
				s.fail(err)
				<-ctx.Done() // until then, the queued requests are answered in order
				return
			}
			if next.check != last {
				next.check.After(s.schedule)
			}
			last = next.check
		}
		select {
		case s.requests <- next:
			s.schedule()
		case <-ctx.Done():
			s.leave(next)
			return
		}
	}
}

// abandonChecks drains the request queue and leaves the checks of those requests.
func (s *stream) abandonChecks() {
	for {
		select {
		case r := <-s.requests:
			s.leave(r)
		default:
			return
		}
	}
}

func (s *stream) leave(r *request) {
	if r != nil && r.check != nil {
		s.server.checks.Leave(r.check)
	}
}

// answerRequests handles requests in order, and stops at the first whose check is in flight.
func (s *stream) answerRequests() error {
	for {
		if s.head == nil {
			select {
			case s.head = <-s.requests:
			default:
				return nil
			}
		}
		r := s.head
		if r.check != nil {
			select {
			case <-r.check.Done():
			default:
				return nil
			}
		}
		s.head = nil
		if err := s.answer(r); err != nil {
			return err
		}
	}
}

// create adds a watcher.
func (s *stream) create(r *request) error {
	unusedBytes := watcherBytes + r.source.keyBytes()
	defer func() { s.keep(-unusedBytes) }()
	c, err := r.check.Result()
	if err != nil {
		return err
	}
	if c.refusal != nil {
		return s.client.Send(c.refusal)
	}
	q := r.GetCreateRequest()
	id := q.WatchId
	if id == 0 {
		for s.watchers[s.nextID] != nil {
			s.nextID++
		}
		id = s.nextID
		s.nextID++
	} else if s.watchers[id] != nil {
		return s.client.Send(&pb.WatchResponse{
			Header: c.header, WatchId: -1, Created: true, Canceled: true, CancelReason: "mvcc: duplicate watch ID provided on the WatchStream",
		})
	}
	w := &watcher{stream: s, id: id, next: q.StartRevision, fragment: q.Fragment, progress: q.ProgressNotify}
	if w.next == 0 {
		w.next = c.header.Revision + 1
	}
	if !s.server.attach(w, r.source, s.md, c.header.Revision, s.server.hasRoomForFeed()) {
		return s.refuseForMemory()
	}
	unusedBytes -= watcherBytes
	s.watchers[id] = w // only together with its feed, from which close detaches it
	s.known = max(s.known, w.next-1)
	s.pendingProgress.add(w)
	return s.client.Send(&pb.WatchResponse{Header: c.header, WatchId: id, Created: true}) // its events follow in a later step
}

func (s *stream) refuseForMemory() error {
	return s.client.Send(&pb.WatchResponse{
		Header: s.server.newest.Load(), WatchId: -1, Created: true, Canceled: true, CancelReason: noMemoryReason,
	})
}

func (s *stream) answer(r *request) error {
	switch {
	case r.check != nil:
		return s.create(r)
	case r.GetCreateRequest() != nil:
		return s.refuseForMemory()
	case r.GetProgressRequest() != nil:
		s.pendingProgress.begin(s.watchers)
	case r.GetCancelRequest() != nil:
		if w := s.watchers[r.GetCancelRequest().WatchId]; w != nil {
			return s.cancel(w, &pb.WatchResponse{Header: s.server.newest.Load()})
		}
	}
	return nil
}

// cancel removes a watcher and notifies the client. It does not wait for the cluster.
func (s *stream) cancel(w *watcher, why *pb.WatchResponse) error {
	delete(s.watchers, w.id)
	s.keep(-watcherBytes)
	s.server.detach(w)
	return s.client.Send(&pb.WatchResponse{
		Header: why.Header, WatchId: w.id, Canceled: true, CompactRevision: why.CompactRevision, CancelReason: why.CancelReason,
	})
}
