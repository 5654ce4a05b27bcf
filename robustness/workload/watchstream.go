package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/robustness/history"
)

// createdTimeout bounds the wait for the response to a create request.
const createdTimeout = 5 * time.Second

// watchStream is one stream to a client's current target, with its watches. It is owned by a single goroutine.
type watchStream struct {
	c      *client
	stream pb.Watch_WatchClient
	cancel context.CancelFunc
	in     chan recvResult
	closed sync.WaitGroup

	// creating is the watch whose create request is outstanding. There is at most one, so that a response can be matched to its watch.
	creating *watchState
	open     map[int64]*watchState
	err      error // why the stream was closed
}

// recvResult is a response, or the error that closed the stream.
type recvResult struct {
	at       time.Duration
	response *pb.WatchResponse
	err      error
}

// watchState is the client-side state of one watch.
type watchState struct {
	request *pb.WatchCreateRequest
	resumes int
	opened  time.Duration
	index   int // index in the recorder; -1 until the create response arrives
	id      int64
	// next is the start revision for a watch that resumes this one, or 0 if it is not known yet.
	next int64
	// progress is the highest revision up to which the watch is known to be complete. lastEvent is the revision of its last event.
	progress, lastEvent int64
	cancelRequested     bool
	canceled            bool
	// compacted is the compaction revision, if the watch was canceled because of a compaction.
	compacted int64
	reason    string
}

// newWatchState returns a watch that resumes from, or a fresh watch if from is nil.
func newWatchState(r *pb.WatchCreateRequest, from *watchState) *watchState {
	w := &watchState{request: r, resumes: -1, index: -1, next: r.StartRevision}
	if from != nil {
		w.resumes = from.index
	}
	return w
}

// openWatches opens a watch stream without sending any request.
func (c *client) openWatches() (*watchStream, error) {
	if err := c.login(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(c.authorized(c.calls))
	// An unresponsive member must not block the client here.
	opening := time.AfterFunc(createdTimeout, cancel)
	stream, err := pb.NewWatchClient(c.connection()).Watch(ctx)
	if !opening.Stop() && err == nil {
		err = context.DeadlineExceeded
	}
	if err != nil {
		cancel()
		return nil, err
	}
	s := &watchStream{c: c, stream: stream, cancel: cancel, in: make(chan recvResult), open: map[int64]*watchState{}}
	s.closed.Go(func() { s.receive(ctx) })
	return s, nil
}

// receive forwards responses to s.in. It buffers only one, so that a client that does not read applies back pressure to the member.
func (s *watchStream) receive(ctx context.Context) {
	for {
		r, err := s.stream.Recv()
		select {
		case s.in <- recvResult{s.c.w.opts.Clock(), r, err}:
		case <-ctx.Done():
			return
		}
		if err != nil {
			return
		}
	}
}

// create creates a watch and waits for the response. After an error, the stream is unusable.
func (s *watchStream) create(w *watchState) error {
	w.opened, s.creating = s.c.w.opts.Clock(), w
	s.send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: w.request}})
	deadline := time.Now().Add(createdTimeout)
	for s.creating != nil && s.err == nil {
		if !s.pump(deadline) {
			break
		}
	}
	if s.creating != nil && s.err == nil {
		s.err = fmt.Errorf("no response to the creation of a watch for %v", createdTimeout)
	}
	return s.err
}

// cancelWatch requests the cancellation of a watch.
func (s *watchStream) cancelWatch(w *watchState) {
	w.cancelRequested = true
	s.send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: w.id}}})
}

// requestProgress requests a progress notification for all watches of the stream.
func (s *watchStream) requestProgress() {
	s.send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}})
}

func (s *watchStream) send(r *pb.WatchRequest) {
	// An error only means that the stream is closed. Recv returns the cause.
	_ = s.stream.Send(r)
}

// pump handles one response. It returns false if none arrives before the deadline, or if the client's calls are canceled.
func (s *watchStream) pump(deadline time.Time) bool {
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case res := <-s.in:
		s.handle(res)
		return true
	case <-timer.C:
		return false
	case <-s.c.calls.Done():
		return false
	}
}

// handle dispatches one response to its watches.
func (s *watchStream) handle(res recvResult) {
	switch {
	case res.err != nil:
		s.err = res.err
		return
	case res.response.Created && s.creating != nil:
		w := s.creating
		s.creating = nil
		w.id = res.response.WatchId
		w.index = s.c.w.opts.Recorder.watch(history.Watch{
			Client: s.c.id, Member: s.c.target.Name, User: s.c.user, Resumes: w.resumes, Request: w.request, Opened: w.opened,
		})
		s.record(w, res)
		if !w.canceled {
			s.open[w.id] = w
		}
	case res.response.WatchId == allWatches:
		for _, w := range s.open {
			s.record(w, res)
		}
	default:
		if w := s.open[res.response.WatchId]; w != nil {
			s.record(w, res)
		}
	}
}

// allWatches is the watch ID of responses to progress requests.
const allWatches = -1

// record records a response and updates the watch. It closes the watch if the response cancels it.
func (s *watchStream) record(w *watchState, res recvResult) {
	r, recorder := res.response, s.c.w.opts.Recorder
	recorder.watchResponse(w.index, res.at, r)
	switch n := len(r.Events); {
	case n > 0:
		w.lastEvent = r.Events[n-1].Kv.ModRevision
		w.progress = w.lastEvent
		if w.next = w.progress + 1; r.Fragment {
			w.next = w.progress // the rest of this revision follows in the next fragment
		}
	case !r.Created && !r.Canceled:
		w.progress = max(w.progress, r.Header.GetRevision())
		w.next = max(w.next, w.progress+1)
	}
	if !r.Canceled {
		return
	}
	w.canceled, w.compacted, w.reason = true, r.CompactRevision, reasonOf(r)
	delete(s.open, w.id)
	reason := w.reason
	if w.cancelRequested {
		reason = ""
	}
	recorder.closeWatch(w.index, res.at, reason)
}

func reasonOf(r *pb.WatchResponse) string {
	switch {
	case r.CancelReason != "":
		return r.CancelReason
	case r.CompactRevision != 0:
		return fmt.Sprintf("compacted at revision %d", r.CompactRevision)
	default:
		return "canceled without a reason"
	}
}

// close closes the stream and returns the watches that were still open. It records any earlier stream error and cause as their error. If
// both are nil, the client closed the stream voluntarily.
func (s *watchStream) close(cause error) (ended []*watchState) {
	s.cancel()
	s.closed.Wait()
	text := ""
	if cause = errors.Join(s.err, cause); cause != nil {
		text = cause.Error()
	}
	for _, w := range s.open {
		s.c.w.opts.Recorder.closeWatch(w.index, s.c.w.opts.Clock(), text)
		ended = append(ended, w)
	}
	slices.SortFunc(ended, func(a, b *watchState) int { return a.index - b.index })
	return ended
}
