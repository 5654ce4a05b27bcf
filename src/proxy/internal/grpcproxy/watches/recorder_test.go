package watches

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/proxy/internal/kit"
)

// recorder is a client with one stream, which remembers what every watch was told. It fails the test if one is told of a revision twice, out
// of order, in pieces, or after a progress notification that covers it, and if progress is below its last event.
type recorder struct {
	t      testing.TB
	stream grpc.BidiStreamingClient[pb.WatchRequest, pb.WatchResponse]

	mu       sync.Mutex
	changed  chan struct{}             // closed at the next reply
	plain    []*pb.WatchResponse       // replies without events, but for progress
	events   map[int64][]*mvccpb.Event // by watch
	told     map[int64]int64           // up to which revision a watch has heard everything
	progress []*pb.WatchResponse       // replies about progress
	err      error                     // of the stream
}

func record(t testing.TB, ctx context.Context, c grpc.ClientConnInterface) *recorder {
	t.Helper()
	stream, err := pb.NewWatchClient(c).Watch(ctx)
	if err != nil {
		t.Fatal(err)
	}
	r := &recorder{t: t, stream: stream, changed: make(chan struct{}), events: map[int64][]*mvccpb.Event{}, told: map[int64]int64{}}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for r.receive() {
		}
	}()
	t.Cleanup(func() { <-done })
	return r
}

func (r *recorder) receive() bool {
	reply, err := r.stream.Recv()
	r.mu.Lock()
	defer r.mu.Unlock()
	defer func() {
		close(r.changed)
		r.changed = make(chan struct{})
	}()
	if err != nil {
		r.err = err
		return false
	}
	id := reply.WatchId
	switch {
	case reply.Created || reply.Canceled:
		r.plain = append(r.plain, reply)
		delete(r.told, id)
	case len(reply.Events) > 0:
		for _, e := range reply.Events {
			if e.Kv.ModRevision <= r.told[id] {
				r.t.Errorf("watch %d is told of revision %d after %d", id, e.Kv.ModRevision, r.told[id])
			}
		}
		r.events[id] = append(r.events[id], reply.Events...)
		if !reply.Fragment {
			r.told[id] = reply.Events[len(reply.Events)-1].Kv.ModRevision
		}
	default:
		r.progress = append(r.progress, reply)
		for known := range r.told {
			if id == -1 || id == known {
				if e := r.events[known]; len(e) > 0 && reply.Header.Revision < e[len(e)-1].Kv.ModRevision {
					r.t.Errorf("watch %d gets progress to revision %d after an event of %d", known, reply.Header.Revision, e[len(e)-1].Kv.ModRevision)
				}
				r.told[known] = max(r.told[known], reply.Header.Revision)
			}
		}
	}
	if reply.Created && !reply.Canceled {
		r.told[id] = 0
	}
	return true
}

// until waits for a condition, which is looked at after each reply.
func (r *recorder) until(what string, met func() bool) {
	r.t.Helper()
	timeout := time.After(kit.Patience)
	for {
		r.mu.Lock()
		ok, changed := met(), r.changed
		r.mu.Unlock()
		if ok {
			return
		}
		select {
		case <-changed:
		case <-timeout:
			r.mu.Lock()
			defer r.mu.Unlock()
			r.t.Fatalf("no %s: %d plain replies, last progress %v, stream error %v", what, len(r.plain), r.progress[max(len(r.progress)-1, 0):], r.err)
		}
	}
}

func (r *recorder) send(q any) {
	r.t.Helper()
	request := &pb.WatchRequest{}
	switch q := q.(type) {
	case *pb.WatchCreateRequest:
		request.RequestUnion = &pb.WatchRequest_CreateRequest{CreateRequest: q}
	case *pb.WatchCancelRequest:
		request.RequestUnion = &pb.WatchRequest_CancelRequest{CancelRequest: q}
	case *pb.WatchProgressRequest:
		request.RequestUnion = &pb.WatchRequest_ProgressRequest{ProgressRequest: q}
	}
	if err := r.stream.Send(request); err != nil {
		r.t.Fatal(err)
	}
}

// ask sends a request to create or cancel a watch and returns the answer.
func (r *recorder) ask(q any) (answer *pb.WatchResponse) {
	r.t.Helper()
	r.mu.Lock()
	n := len(r.plain)
	r.mu.Unlock()
	r.send(q)
	_, creates := q.(*pb.WatchCreateRequest)
	r.until(fmt.Sprintf("answer to %v", q), func() bool {
		for ; n < len(r.plain) && answer == nil; n++ {
			if r.plain[n].Created == creates { // else a watch has ended by itself
				answer = r.plain[n]
			}
		}
		return answer != nil
	})
	return answer
}

// watch begins a watch and returns its id.
func (r *recorder) watch(q *pb.WatchCreateRequest) int64 {
	r.t.Helper()
	reply := r.ask(q)
	if !reply.Created || reply.Canceled {
		r.t.Fatalf("%v was answered by %v", q, reply)
	}
	return reply.WatchId
}

// reach requests progress until every watch has been told everything up to a revision.
func (r *recorder) reach(revision int64) {
	r.t.Helper()
	for {
		r.mu.Lock()
		n := len(r.progress)
		r.mu.Unlock()
		r.send(&pb.WatchProgressRequest{})
		// A member does not answer while it has something to tell, and has to be asked again.
		changed := time.After(100 * time.Millisecond)
		answered := func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.err != nil {
				r.t.Fatal(r.err)
			}
			for _, p := range r.progress[n:] {
				if p.WatchId == -1 && p.Header.Revision >= revision {
					return true
				}
			}
			return false
		}
		for wait := true; wait; {
			if answered() {
				return
			}
			r.mu.Lock()
			next := r.changed
			r.mu.Unlock()
			if answered() {
				return
			}
			select {
			case <-next:
			case <-changed:
				wait = false
			}
		}
	}
}

// revisions are those of the events of a watch.
func (r *recorder) revisions(id int64) (all []int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.events[id] {
		all = append(all, e.Kv.ModRevision)
	}
	return all
}

func same(a, b []*mvccpb.Event) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if !proto.Equal(a[i], b[i]) {
			return false
		}
	}
	return true
}
