package watches

import (
	"context"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"
	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
)

// feed is one upstream watch and a buffer of its recent events. Its goroutine (follow.go) owns the watch: only that goroutine
// receives from it, resumes it, and terminates the feed.
type feed struct {
	server *Server
	source source
	ctx    context.Context // carries the callers' credentials; canceled when the last reader leaves
	cancel context.CancelFunc

	retry       chan struct{} // signaled to skip the backoff
	room        chan struct{} // signaled when a reader has advanced
	gotProgress chan struct{} // signaled by a progress response

	cluster         uint64 // cluster id; 0 until it is known
	compactRevision int64  // revisions below this one are compacted
	skips           int    // members in a row that were rejected for being behind
	window          window

	// unfragmented is set once a member has stayed silent, and until a whole response is too large. Fragments need less memory, but
	// etcd takes time for them that grows with the square of their events: minutes for some ten thousand small ones.
	unfragmented atomic.Bool

	// mu guards the fields below. Only the feed's goroutine writes seen.
	mu      sync.Mutex
	readers []*watcher
	streams []*stream // scratch space for mark
	history history
	seen    int64              // all events up to this revision have been received
	last    *pb.ResponseHeader // latest header from the upstream member
	ended   *termination       // nil until the feed terminates

	// catchUp is set if the feed started at a past revision. Such a feed is paced by its fastest reader, whose cursor is front.
	// It can become the shared feed once it has caught up.
	catchUp  bool
	caughtUp bool
	front    uint64

	starved bool   // it waits for the memory of a response
	notices uint32 // number of periodic progress notifications from the member

	progress progress
}

// termination describes why a feed ended. Once a reader has read all events, it receives reply, or its whole stream fails with
// err.
type termination struct {
	reply *pb.WatchResponse
	err   error
	// resumeRevision is the first revision that can still be watched, or 0 if there is none. Readers that need no earlier
	// revision move to another feed.
	resumeRevision int64
}

func (s *Server) newFeed(src source, md metadata.MD, next int64, late bool) *feed {
	f := &feed{
		server: s, source: src, catchUp: late, seen: next - 1, history: history{memory: &s.memory, from: next},
		retry: make(chan struct{}, 1), room: make(chan struct{}, 1), gotProgress: make(chan struct{}, 1),
	}
	f.ctx, f.cancel = context.WithCancel(metadata.NewOutgoingContext(s.ctx, md))
	return f
}

// join adds a watcher and sets its cursor. It returns false if the feed has ended or lacks events that the watcher needs.
func (f *feed) join(w *watcher) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended != nil || w.next < f.history.from || f.catchUp && w.next > f.seen+maxCatchUpGap {
		return false
	}
	w.feed, w.cursor, w.notices, w.slot = f, f.history.find(w.next), f.notices, int32(len(f.readers))
	f.readers = append(f.readers, w)
	f.advance(w.cursor)
	if w.cursor < f.history.end() && w.stream.mark(w) {
		f.server.workers.add(w.stream)
	}
	return true
}

// leave removes a watcher and reports whether it was the last one.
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

// stop ends a feed without readers, and releases its events.
func (f *feed) stop() {
	f.cancel()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.history.evictBefore(f.history.end())
}

// trim evicts the events that no reader is about to get. One whose client has stalled gets them from the cluster again.
func (f *feed) trim() {
	f.mu.Lock()
	defer f.mu.Unlock()
	keep := f.history.end()
	for _, w := range f.readers {
		if w.cursor < keep && !w.stream.stalled() {
			keep = w.cursor
		}
	}
	f.history.evictBefore(keep)
}

// share turns a catch-up feed into a shared feed, which does not wait for its readers.
func (f *feed) share() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.catchUp = false
	signal(f.room)
}

// has reports whether a watcher can continue on this feed from revision next without missing events.
func (f *feed) has(next int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ended == nil && next >= f.history.from
}

// advance records the cursor of the fastest reader; f.mu is held.
func (f *feed) advance(place uint64) {
	if f.front < place {
		f.front = place
		signal(f.room)
	}
}

// readResult is the result of a watcher's read from its feed.
type readResult struct {
	batches  []*batch
	more     bool // more batches follow
	evicted  bool // the watcher's next events have left the history
	ended    *termination
	notice   *pb.ResponseHeader // header of a progress notification, or nil
	caughtUp bool               // the catch-up feed has reached the current revision
}

// read returns a watcher's unread events and advances its cursor.
func (f *feed) read(w *watcher, maxBytes int) readResult {
	f.mu.Lock()
	defer f.mu.Unlock()
	if w.cursor < f.history.first {
		if w.next < f.history.from {
			return readResult{evicted: true}
		}
		w.cursor = f.history.find(w.next)
	}
	var n readResult
	if w.cursor < f.history.end() {
		b := f.history.read(w.cursor, maxBytes)
		w.cursor += uint64(len(b))
		for len(b) > 0 && b[0].revision < w.next { // the watcher starts later, or got them from another feed
			b = b[1:]
		}
		n.batches = b
		if len(b) > 0 {
			w.next = b[len(b)-1].revision + 1
		}
	}
	f.advance(w.cursor)
	if w.cursor < f.history.end() {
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
	n.ended, n.caughtUp = f.ended, f.catchUp && f.caughtUp
	return n
}

// reachedBy returns the header of a progress notification for a watcher, or nil if it has unread events or starts in the future.
func (f *feed) reachedBy(w *watcher) *pb.ResponseHeader {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.last == nil || w.cursor < f.history.end() || w.next > f.seen+1 || f.seen > f.last.Revision {
		return nil
	}
	return f.header()
}

// publish appends whole revisions to the history and wakes the readers. batches may be empty.
func (f *feed) publish(batches []*batch) {
	if len(batches) == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ctx.Err() != nil { // it has no readers, and its history is released
		return
	}
	most := f.server.historyBytes()
	for _, b := range batches {
		keep := f.history.end()
		if f.catchUp {
			keep = f.front // guarantees that one reader advances, however large the batches are
		}
		f.history.add(b, most, keep)
		f.seen = b.revision
	}
	f.markAll()
}

// markAll marks all readers as ready; f.mu is held.
func (f *feed) markAll() {
	f.mark(func(*watcher) bool { return true })
}

// mark marks the selected readers as ready; f.mu is held. It queues their streams last, so that each stream serves all its
// watchers in one step.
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

// finish terminates the feed. No watcher can join it afterwards.
func (f *feed) finish(e *termination) {
	f.server.mu.Lock()
	f.server.remove(f)
	f.server.mu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended = e
	f.markAll()
}

// notice forwards a periodic progress notification from the member.
func (f *feed) notice(revision int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.seen = max(f.seen, revision)
	f.notices++
	f.mark(func(w *watcher) bool { return w.progress })
}

// header returns the header for a progress response; f.mu is held.
func (f *feed) header() *pb.ResponseHeader {
	h := f.last
	return &pb.ResponseHeader{ClusterId: h.GetClusterId(), MemberId: h.GetMemberId(), RaftTerm: h.GetRaftTerm(), Revision: f.seen}
}

// field names the feed in the log.
func (f *feed) field() zap.Field { return zap.String("key", f.source.key) }

// signal sends on c without blocking.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
