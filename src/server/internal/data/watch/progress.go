package watch

import (
	"sync/atomic"
	"time"
)

// notificationsAtOnce bounds the progress notifications in a stream's queue. It leaves room for the replies to requests.
const notificationsAtOnce = streamReplies / 2

// progressState is what a stream needs for progress requests and notifications. Hub.mu guards the fields that are not atomic.
type progressState struct {
	future   map[*Watcher]struct{} // includes every watcher whose start revision is not dispatched yet
	timer    *time.Timer
	idle     []*Watcher // found idle by the last tick, and not notified yet
	deferred int        // requests that wait for the dispatcher
	// known is the highest revision that a watcher has started after or has received an event of. It exceeds Hub.dispatched while
	// the dispatcher lags behind the store. Progress must not report less, because clients resume a watch from there.
	known int64

	hasIdle atomic.Bool // idle is not empty
	fired   atomic.Bool // the timer has fired since the last tick
}

// trackStart records a new watcher if it starts at a future revision.
func (s *Stream) trackStart(w *Watcher) {
	if w.start <= s.hub.dispatched {
		return
	}
	if s.progress.future == nil {
		s.progress.future = map[*Watcher]struct{}{}
	}
	s.progress.future[w] = struct{}{}
}

// Progress handles a progress request. Behind the pending events, it queues the revision that all of the stream's watchers have
// reached. It queues nothing if the stream has no watchers, or if one is unsynced or starts at a future revision.
func (s *Stream) Progress() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	// A Kubernetes API server waits for the revision of its latest read, which may still be in the inbox.
	if s.hub.inbox.published.Load() <= s.hub.dispatched && s.answerProgress() {
		return
	}
	if s.progress.deferred++; s.progress.deferred == 1 {
		s.hub.asking = append(s.hub.asking, s)
	}
	signal(s.hub.inbox.wake)
}

// answerDeferred responds to the progress requests that have waited for a round of the dispatcher.
func (s *Stream) answerDeferred() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	for ; s.progress.deferred > 0; s.progress.deferred-- {
		if !s.answerProgress() {
			s.hub.asking = append(s.hub.asking, s) // the missing revision is about to be published, which starts a round
			return
		}
	}
}

// answerProgress handles one request. It returns false if the request must wait for the dispatcher. The caller holds Hub.mu.
func (s *Stream) answerProgress() bool {
	for w := range s.progress.future {
		if w.start > s.hub.dispatched {
			return true
		}
		delete(s.progress.future, w)
		s.hub.yield()
	}
	if len(s.watchers) == 0 || len(s.behind) > 0 || len(s.progress.future) > 0 {
		return true
	}
	if s.progress.known > s.hub.dispatched {
		return false
	}
	s.cancelAllDoomed()
	s.queueControl(Reply{ID: -1, Revision: s.hub.dispatched})
	return true
}

// TickEvery makes Next call Tick at the given interval until the stream is closed. Call it at most once. It is cheaper than passing
// a ticker's channel to Next, which updates the runtime's timer heap on every wait.
func (s *Stream) TickEvery(interval time.Duration) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.progress.timer = time.AfterFunc(interval, func() {
		s.progress.fired.Store(true)
		s.signal()
		s.hub.mu.Lock()
		defer s.hub.mu.Unlock()
		if !s.closed {
			s.progress.timer.Reset(interval)
		}
	})
}

// Tick sends a progress notification to each watcher that requested them and has had no event since the last tick. It queues the
// first ones, and Next queues the rest as the client reads. It does nothing while earlier control replies are still waiting.
func (s *Stream) Tick() {
	if s.hasControl() || s.progress.hasIdle.Load() {
		return
	}
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	for _, w := range s.watchers {
		if w.progress && w.quiet && s.hub.canReportProgress(w) {
			s.progress.idle = append(s.progress.idle, w)
		}
		w.quiet = true
		s.hub.yield()
	}
	s.notifyIdle()
}

// continueTick queues more notifications of the last tick, or starts a tick that is due. It returns false if it did neither.
func (s *Stream) continueTick() bool {
	switch {
	case s.progress.hasIdle.Load() && !s.hasControl():
		s.hub.mu.Lock()
		defer s.hub.mu.Unlock()
		s.notifyIdle()
	case s.progress.fired.Swap(false):
		s.Tick()
	default:
		return false
	}
	return true
}

// notifyIdle queues the next notifications. It skips watchers that were canceled or fell behind since the tick.
func (s *Stream) notifyIdle() {
	p := &s.progress
	n := min(len(p.idle), notificationsAtOnce)
	for _, w := range p.idle[:n] {
		if s.watchers[w.id] == w && s.hub.canReportProgress(w) {
			s.queueControl(Reply{ID: w.id, Revision: s.hub.dispatched})
		}
	}
	if p.idle = p.idle[n:]; len(p.idle) == 0 {
		p.idle = nil
	}
	p.hasIdle.Store(p.idle != nil)
}

// hasControl reports whether a reply without events is queued.
func (s *Stream) hasControl() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.control > 0
}

// canReportProgress reports whether w is synced, and the dispatcher has reached both its start revision and what it has seen.
func (h *Hub) canReportProgress(w *Watcher) bool {
	return !w.behind && max(w.start, w.next-1) <= h.dispatched
}
