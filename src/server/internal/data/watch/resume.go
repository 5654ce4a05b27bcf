package watch

import "context"

// PrepareResume is for a stream that the server is about to end. etcd's Go client resumes a watch after its last event, or else at the
// revision of its creation. That revision may be compacted on the next member, or have an event from before the watch. PrepareResume
// queues a progress notification for the watchers that would resume at a past revision, which moves them on.
func (s *Stream) PrepareResume(ctx context.Context) {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range s.watchers {
		if ctx.Err() == nil && h.needsResumePoint(w) {
			s.queueControl(Reply{ID: w.id, Revision: h.dispatched})
		}
		h.yield()
	}
}

// needsResumePoint reports whether the client would resume w at a past revision, and w has no events after that one.
func (h *Hub) needsResumePoint(w *Watcher) bool {
	return w.resume <= h.dispatched && h.canReportProgress(w)
}
