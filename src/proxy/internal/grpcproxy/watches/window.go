package watches

import (
	"time"

	pb "quoin.dev/api/etcdserverpb"
)

// A stream moves one flow-control window per round trip, and that window fills while its feed waits for memory. So most feeds have a
// small one, and a few current feeds a wide one. Half of the wide ones go to the first feeds, which then never need to switch. The rest
// are for feeds that turn out to be busy.
const (
	// busyBytes within timing.stall make a feed busy, for timing.idleCheck.
	busyBytes = 256 << 10
	// maxCountedBytes of a response count, since gRPC opens the window for the rest.
	maxCountedBytes = 64 << 10
)

// window belongs to the goroutine of its feed.
type window struct {
	wide   bool      // it has a value in Server.wide
	bytes  int64     // received since begun
	begun  time.Time // of the current measurement
	busyAt time.Time
}

func (f *feed) recordResponse(bytes int64) {
	w, now := &f.window, time.Now()
	if now.Sub(w.begun) > f.server.timing.stall {
		w.begun, w.bytes = now, 0
	}
	if w.bytes += min(bytes, maxCountedBytes); w.bytes >= busyBytes {
		w.busyAt = now
	}
}

// watchClient returns the client for the feed's next stream.
func (f *feed) watchClient() pb.WatchClient {
	s := f.server
	if !f.window.wide && len(s.wide) < cap(s.wide)/2 {
		f.widen()
	}
	if f.window.wide {
		return s.WideWatch
	}
	return s.Options.Watch
}

// resizeWindow reports whether the feed needs a new stream, because it has got a wide window or has left its own to busy feeds.
func (f *feed) resizeWindow() bool {
	s, w := f.server, &f.window
	busy := time.Since(w.busyAt) < s.timing.idleCheck
	if !w.wide {
		return busy && f.widen()
	}
	return !busy && len(s.wide) == cap(s.wide) && f.narrow()
}

// widen reports whether the feed has got a wide window.
func (f *feed) widen() bool {
	if !f.current() {
		return false
	}
	select {
	case f.server.wide <- struct{}{}:
		f.window.wide = true
	default:
	}
	return f.window.wide
}

// narrow returns the feed's wide window, and reports whether it had one.
func (f *feed) narrow() bool {
	if !f.window.wide {
		return false
	}
	<-f.server.wide
	f.window.wide = false
	return true
}
