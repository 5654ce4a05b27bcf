package watch

import (
	"maps"
	"slices"
	"time"
)

// Some clients retry a watch at a compacted revision without a backoff. etcd cancels such watches ten times a second, which paces them.
// A hub cancels promptCancels of them each second at once, and the rest after cancelDelay.
const (
	promptCancels = 10
	cancelDelay   = 100 * time.Millisecond
)

// cancelQuota counts the prompt cancellations of one second. Hub.mu guards it.
type cancelQuota struct {
	since time.Time
	used  int
}

func (q *cancelQuota) take(now time.Time) bool {
	if now.Sub(q.since) >= time.Second {
		*q = cancelQuota{since: now}
	}
	q.used++
	return q.used <= promptCancels
}

// doomedWatcher started at a compacted revision, and is not canceled yet. It keeps its memory. Whatever could
// reuse its ID or report progress for it ends the delay first.
type doomedWatcher struct{ compacted, bytes int64 }

// doom cancels a new watcher soon. The caller holds Hub.mu.
func (s *Stream) doom(id int64, w doomedWatcher) {
	if s.hub.cancels.take(time.Now()) {
		s.cancelDoomed(id, w)
		return
	}
	if s.doomed == nil {
		s.doomed = map[int64]doomedWatcher{}
		time.AfterFunc(cancelDelay, func() {
			s.hub.mu.Lock()
			defer s.hub.mu.Unlock()
			s.cancelAllDoomed()
		})
	}
	s.doomed[id] = w
}

func (s *Stream) cancelDoomed(id int64, w doomedWatcher) {
	s.hold.Keep(-w.bytes)
	s.queueControl(Reply{ID: id, Canceled: true, CompactRevision: w.compacted})
}

// cancelAllDoomed ends the delay. The caller holds Hub.mu.
func (s *Stream) cancelAllDoomed() {
	for _, id := range slices.Sorted(maps.Keys(s.doomed)) {
		s.cancelDoomed(id, s.doomed[id])
	}
	s.doomed = nil
}
