package workload

import (
	"time"

	pb "quoin.dev/api/etcdserverpb"
)

// informer is a client that lists and then watches from the list's revision, like the watch cache of a Kubernetes API server.
type informer struct {
	*client
	// last is the interrupted watch to resume, or nil to list again.
	last *watchState
}

// informerSteps is the number of steps after which an informer closes its stream. It then sometimes lists again.
const informerSteps = 60

// round lists if necessary, and watches on one stream.
func (f *informer) round() {
	r := prefixRequest(podPrefix)
	request := &pb.WatchCreateRequest{Key: r.Key, RangeEnd: r.RangeEnd, PrevKv: true, ProgressNotify: true}
	if f.last == nil {
		revision, all := f.list(podPrefix)
		if !all {
			return
		}
		request.StartRevision = revision + 1
	} else {
		request.StartRevision = f.last.next
	}
	s, err := f.openWatches()
	if err != nil {
		f.switchTarget()
		return
	}
	w := newWatchState(request, f.last)
	if s.create(w) == nil {
		f.follow(s, w)
	}
	broken := s.err != nil
	s.close(nil)
	if f.resume(w); broken {
		f.switchTarget()
	}
}

// follow handles responses and occasionally requests progress, as consistent reads from a watch cache do.
func (f *informer) follow(s *watchStream, w *watchState) {
	for range informerSteps {
		until := f.advance()
		for s.err == nil && !w.canceled && s.pump(until) {
		}
		if s.err != nil || w.canceled || !f.pause(0) {
			return
		}
		if f.chance(3) {
			s.requestProgress()
		}
		if f.chance(15) {
			f.pause(f.between(100*time.Millisecond, time.Second)) // simulate a slow consumer
		}
	}
}

// resume decides whether the next round resumes w. It never resumes a canceled watch, such as a compacted one, and sometimes skips others.
func (f *informer) resume(w *watchState) {
	switch {
	case w.canceled:
		f.last, f.token = nil, ""
	case w.index < 0: // w was never created, so the previous watch is still the one to resume
	case f.chance(4):
		f.last = nil
	default:
		f.last = w
	}
}
