package watch

// Unsynced watchers are indexed twice: by key in Hub.unsynced, and by stream in Hub.lagging and Stream.behind. The second index
// lets catch-up skip a full stream without visiting its watchers. Callers of the functions in this file hold Hub.mu.

// setBehind marks w as unsynced. The caller updates the matchers.
func (h *Hub) setBehind(w *Watcher) {
	s := w.stream
	if len(s.behind) == 0 {
		h.lagging[s] = struct{}{}
	}
	w.behind, w.behindIndex = true, int32(len(s.behind))
	s.behind = append(s.behind, w)
}

// clearBehind undoes setBehind, and takes w out of the current pass.
func (h *Hub) clearBehind(w *Watcher) {
	s := w.stream
	n := len(s.behind) - 1
	last := s.behind[n]
	s.behind[w.behindIndex], last.behindIndex = last, w.behindIndex
	s.behind[n] = nil
	if s.behind = s.behind[:n]; n == 0 {
		s.behind = nil
		delete(h.lagging, s)
	}
	w.behind, w.active = false, false
}

// listBehind returns the unsynced watchers of the streams that include accepts. It yields, so a listed watcher may have been
// removed since. Such a watcher is no longer marked as behind.
func (h *Hub) listBehind(include func(*Stream) bool) []*Watcher {
	var watchers []*Watcher
	for s := range h.lagging {
		if include(s) {
			watchers = append(watchers, s.behind...)
		}
		h.yield()
	}
	return watchers
}

// markAllUnsynced makes every synced watcher catch up, starting after the dispatched revision.
func (h *Hub) markAllUnsynced() {
	h.synced.all(func(w *Watcher) {
		w.next = max(w.next, h.dispatched+1)
		h.setBehind(w)
	})
	// Merge the smaller matcher into the larger one.
	if h.synced.count > h.unsynced.count {
		h.synced, h.unsynced = h.unsynced, h.synced
	}
	var rest []*Watcher
	h.synced.all(func(w *Watcher) { rest = append(rest, w) })
	for _, w := range rest {
		h.synced.move(w, &h.unsynced)
	}
}
