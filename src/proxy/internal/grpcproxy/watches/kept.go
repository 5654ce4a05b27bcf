package watches

import "sync"

// Estimates of what lasts as long as a stream or a watcher.
const (
	// streamBytes covers the goroutines of a stream, its queue, and a worker that its client may block.
	streamBytes = 32 << 10
	// admittedBytes of that are charged to the call when it begins.
	admittedBytes = 20 << 10
	// watcherBytes covers a watcher that shares a feed.
	watcherBytes = 256
	// feedBytes covers a feed without its key and its events: its goroutines and its upstream stream.
	feedBytes = 24 << 10
	// checkBytes covers a check in flight. All checks may take WatchersBytes/checksDivisor, in addition to WatchersBytes.
	checkBytes, checksDivisor = 16 << 10, 16
)

// Full reports whether there is no memory for another stream.
func (s *Server) Full() bool { return s.keptBytes.Load()+streamBytes > s.WatchersBytes }

// keyBytes estimates the copies of a source's keys that a request or a feed holds.
func (s source) keyBytes() int64 { return 2 * int64(len(s.key)+len(s.end)) }

// hasRoomForFeed reports whether there is memory for another feed.
func (s *Server) hasRoomForFeed() bool { return s.keptBytes.Load()+feedBytes <= s.WatchersBytes }

// keepFeed charges a feed to the server, since it can outlive the stream that started it. A negative size returns the memory.
func (s *Server) keepFeed(bytes int64) {
	s.keptBytes.Add(bytes)
	s.feedsBytes.Add(bytes)
}

// kept is what a stream has charged with keep.
type kept struct {
	mu     sync.Mutex
	bytes  int64
	closed bool
}

// keep charges memory until the stream ends, and reports whether it is granted. A negative size returns it earlier.
//
// The memory budget alone would admit too much. It replaces estimates with measurements, and in a flood it measures streams whose
// stacks have not grown yet.
func (s *stream) keep(bytes int64) bool {
	k, total := &s.kept, &s.server.keptBytes
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.closed {
		return false
	}
	budgeted := bytes
	if k.bytes == 0 {
		budgeted -= admittedBytes
	}
	if over := total.Add(bytes) > s.server.WatchersBytes; over && bytes > 0 || !s.call.Keep(budgeted) {
		total.Add(-bytes)
		return false
	}
	k.bytes += bytes
	return true
}

// returnKept returns all that keep has charged to the server. The call returns its own charge.
func (s *stream) returnKept() {
	k := &s.kept
	k.mu.Lock()
	defer k.mu.Unlock()
	s.server.keptBytes.Add(-k.bytes)
	k.closed = true
}
