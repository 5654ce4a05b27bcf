package watch

import (
	"maps"
	"slices"
	"time"
)

// Some clients retry a watch at a compacted revision without a backoff. etcd cancels such watches ten times a second, which paces them.
// So does cancelDelay.
const cancelDelay = 100 * time.Millisecond

// doomedWatcher started at a compacted revision, and is not canceled yet. It keeps its memory. Whatever could
// reuse its ID or report progress for it ends the delay first.
type doomedWatcher struct{ compacted, bytes int64 }

// doom cancels a new watcher soon. The caller holds Hub.mu.
func (s *Stream) doom(id int64, w doomedWatcher) {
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

// cancelAllDoomed ends the delay. The caller holds Hub.mu.
func (s *Stream) cancelAllDoomed() {
	for _, id := range slices.Sorted(maps.Keys(s.doomed)) {
		w := s.doomed[id]
		s.hold.Keep(-w.bytes)
		s.queueControl(Reply{ID: id, Canceled: true, CompactRevision: w.compacted})
	}
	s.doomed = nil
}
