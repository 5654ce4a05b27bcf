package watch

import (
	"context"

	"quoin.dev/storage/mvcc"
)

// PrepareResume is for a stream that the server is about to end. etcd's Go client resumes a watch after its last event, or else at the
// revision of its creation. That revision may be compacted by now, or have an event from before the watch. PrepareResume queues a
// progress notification for such watchers, which moves them on. The others get none, since they may not expect an empty response.
func (s *Stream) PrepareResume(ctx context.Context) {
	h := s.hub
	for _, p := range s.resumePoints() {
		if ctx.Err() != nil {
			return
		}
		if !h.resumesWrongly(ctx, p) {
			continue
		}
		h.mu.Lock()
		if s.watchers[p.w.id] == p.w && h.canReportProgress(p.w) {
			s.queueControl(Reply{ID: p.w.id, Revision: h.dispatched})
		}
		h.mu.Unlock()
	}
}

// resumePoint is where a client would resume a watcher.
type resumePoint struct {
	w        *Watcher
	keys     interval
	revision int64
	early    bool // revision precedes the watch
}

func (s *Stream) resumePoints() (points []resumePoint) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	for _, w := range s.watchers {
		points = append(points, resumePoint{w, w.interval(), w.resume, w.resumesEarly})
		s.hub.yield()
	}
	return points
}

func (h *Hub) resumesWrongly(ctx context.Context, p resumePoint) (wrong bool) {
	h.storeMu.RLock()
	defer h.storeMu.RUnlock()
	switch {
	case h.store == nil:
		return false
	case !p.early:
		return p.revision < h.store.CompactRevision()
	}
	_, err := h.store.Changes(ctx, p.revision, 1, func(c mvcc.Change) {
		wrong = wrong || (c.Revision == p.revision && p.keys.includes(string(c.Key)))
	})
	return wrong || err != nil
}

func (in interval) includes(key string) bool {
	if in.single {
		return key == in.from
	}
	return key >= in.from && !in.end().excludes(key)
}
