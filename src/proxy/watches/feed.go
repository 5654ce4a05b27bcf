package watches

import (
	"context"
	"sync"

	"go.uber.org/zap"
	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
)

// feed is one watch of the cluster, with the newest of its events for those who read them. Its goroutine (follow.go) owns the watch: it
// alone receives, resumes, and decides that there will be nothing more.
type feed struct {
	server *Server
	source source
	ctx    context.Context // ends when nobody reads the feed any more; has the identity of the callers
	cancel context.CancelFunc

	retry chan struct{} // has a token when it is worth trying to resume at once
	room  chan struct{} // has a token when a reader has got on
	heard chan struct{} // has a token when the member has answered a request for progress

	cluster uint64 // id of the one that is followed; 0 until it is known
	floor   int64  // revisions below this one are compacted
	skips   int    // members in a row that were rejected for being behind

	// mu guards what follows. The goroutine of the feed alone changes seen.
	mu      sync.Mutex
	readers []*watcher
	streams []*stream // room for a list of them
	history history
	seen    int64              // the cluster has told everything up to this revision
	last    *pb.ResponseHeader // of the member that feeds it
	ended   *end               // nil while there may be more

	// late: the feed began in the past, and does not run ahead of its fastest reader, which is at front. Others may have it once it is
	// in the present.
	late    bool
	present bool
	front   uint64

	notices uint32 // how often the member has said by itself that there was nothing new

	progress progress
}

// end is why a feed has ended: readers that have read everything get the reply, or the error for their whole stream.
type end struct {
	reply *pb.WatchResponse
	err   error
	// survivors is the first revision that can still be watched: readers that have not been told more go on with another feed. 0: none.
	survivors int64
}

func (s *Server) newFeed(src source, md metadata.MD, next int64, late bool) *feed {
	f := &feed{
		server: s, source: src, late: late, seen: next - 1, history: history{from: next},
		retry: make(chan struct{}, 1), room: make(chan struct{}, 1), heard: make(chan struct{}, 1),
	}
	f.ctx, f.cancel = context.WithCancel(metadata.NewOutgoingContext(s.ctx, md))
	return f
}

// join gives a watcher its place. It returns false if the feed has ended, or does not have all that the watcher needs.
func (f *feed) join(w *watcher) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended != nil || w.next < f.history.from || f.late && w.next > f.seen+lateSpan {
		return false
	}
	w.feed, w.place, w.notices, w.slot = f, f.history.find(w.next), f.notices, int32(len(f.readers))
	f.readers = append(f.readers, w)
	f.advance(w.place)
	if w.place < f.history.end() && w.stream.mark(w) {
		f.server.workers.add(w.stream)
	}
	return true
}

// leave returns true if the watcher was the last one.
func (f *feed) leave(w *watcher) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	last := len(f.readers) - 1
	f.readers[w.slot] = f.readers[last]
	f.readers[w.slot].slot = w.slot
	f.readers[last] = nil
	f.readers = f.readers[:last]
	return last == 0
}

func (f *feed) unused() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.readers) == 0
}

// share ends that the feed waits for its readers.
func (f *feed) share() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.late = false
	signal(f.room)
}

// has reports whether a watcher can go on here without missing anything.
func (f *feed) has(next int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ended == nil && next >= f.history.from
}

// advance notes how far the fastest reader is; f.mu is held.
func (f *feed) advance(place uint64) {
	if f.front < place {
		f.front = place
		signal(f.room)
	}
}

// news is what a feed has for a watcher.
type news struct {
	batches []*batch
	more    bool // there are others
	lost    bool // what the watcher needs next is forgotten
	ended   *end
	notice  *pb.ResponseHeader // there was nothing new up to its revision; nil: no notice
	present bool               // the feed has come from the past to the present
}

// read moves a watcher on and returns what it has not seen.
func (f *feed) read(w *watcher) news {
	f.mu.Lock()
	defer f.mu.Unlock()
	if w.place < f.history.first {
		if w.next < f.history.from {
			return news{lost: true}
		}
		w.place = f.history.find(w.next)
	}
	var n news
	if w.place < f.history.end() {
		b := f.history.read(w.place)
		w.place += uint64(len(b))
		for len(b) > 0 && b[0].revision < w.next { // it has begun later, or seen them elsewhere
			b = b[1:]
		}
		n.batches = b
		if len(b) > 0 {
			w.next = b[len(b)-1].revision + 1
		}
	}
	f.advance(w.place)
	if w.place < f.history.end() {
		n.more = true
		return n
	}
	if w.notices != f.notices {
		w.notices = f.notices
		if w.progress && w.next <= f.seen+1 {
			n.notice = f.header()
		}
	}
	w.next = max(w.next, f.seen+1)
	n.ended, n.present = f.ended, f.late && f.present
	return n
}

// publish adds whole revisions. Progress without events comes with none.
func (f *feed) publish(batches []*batch) {
	if len(batches) == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	most := f.server.historyBytes()
	for _, b := range batches {
		keep := f.history.end()
		if f.late {
			keep = f.front // somebody gets on, whatever the sizes are
		}
		f.history.add(b, most, keep)
		f.seen = b.revision
	}
	f.markAll()
}

// markAll lets all readers look at the feed; f.mu is held.
func (f *feed) markAll() {
	f.mark(func(*watcher) bool { return true })
}

// mark lets some readers look at the feed; f.mu is held. The workers get their streams in the end, so that each has all of its watchers in one
// step.
func (f *feed) mark(which func(*watcher) bool) {
	for _, w := range f.readers {
		if which(w) && w.stream.mark(w) {
			f.streams = append(f.streams, w.stream)
		}
	}
	f.server.workers.add(f.streams...)
	clear(f.streams)
	f.streams = f.streams[:0]
}

// finish says that there will be nothing more. From then on nobody can join.
func (f *feed) finish(e *end) {
	f.server.mu.Lock()
	f.server.remove(f)
	f.server.mu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended = e
	f.markAll()
}

// notice passes on that the member has had nothing new for a while.
func (f *feed) notice(revision int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.seen = max(f.seen, revision)
	f.notices++
	f.mark(func(w *watcher) bool { return w.progress })
}

// header is that of a reply about progress; f.mu is held.
func (f *feed) header() *pb.ResponseHeader {
	h := f.last
	return &pb.ResponseHeader{ClusterId: h.GetClusterId(), MemberId: h.GetMemberId(), RaftTerm: h.GetRaftTerm(), Revision: f.seen}
}

// field names the feed in the log.
func (f *feed) field() zap.Field { return zap.String("key", f.source.key) }

// signal leaves a token for who waits.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
