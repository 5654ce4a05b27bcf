package watch

import (
	"errors"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/mvcc"
)

const (
	// historyBytes is the approximate limit on the bytes that one pass reads from the store.
	historyBytes = 256 << 10
	// maxThrottleDelay bounds the pause after a pass, in case the pass itself was slow.
	maxThrottleDelay = 20 * time.Millisecond
	// recentPerPass bounds the in-memory batches of one pass, since the dispatcher is blocked meanwhile.
	recentPerPass = 256
)

// catchUp runs catch-up passes whenever an unsynced watcher can make progress.
func (h *Hub) catchUp() {
	for {
		select {
		case <-h.catchUpWake:
		case <-h.ctx.Done():
			return
		}
		for h.ctx.Err() == nil && h.pass() {
			h.throttle()
		}
	}
}

// throttle pauses between passes to leave time for writes, if there were any since the last call.
func (h *Hub) throttle() {
	h.mu.Lock()
	took, gained, written := h.passDuration, h.passRevisions, h.dispatched-h.dispatchedAtPass
	h.passDuration, h.dispatchedAtPass = 0, h.dispatched
	h.mu.Unlock()
	pause := throttleDelay(took, gained, written)
	if pause == 0 {
		return
	}
	select {
	case <-time.After(pause):
	case <-h.ctx.Done():
	}
}

// throttleDelay returns the pause after a pass. Writes normally get four fifths of the time. They get only half if the watchers
// barely gain on them and would otherwise never catch up. gained counts the revisions that the pass covered, written the new
// ones.
func throttleDelay(took time.Duration, gained, written int64) time.Duration {
	if written == 0 {
		return 0
	}
	pause := 4 * took
	if gained < 2*written {
		pause = took
	}
	return min(pause, maxThrottleDelay)
}

// pass advances the unsynced watchers at or after one start revision by one step. It returns false if no watcher can make progress.
func (h *Hub) pass() bool {
	h.mu.Lock()
	from, ok := h.planPass()
	if !ok {
		h.mu.Unlock()
		return false
	}
	if batches, ok := h.recent.from(from, recentPerPass); ok {
		next := h.dispatched + 1
		for _, b := range batches {
			h.match(&h.unsynced, b, b.revision)
			next = b.revision + 1
		}
		if len(batches) < recentPerPass {
			next = h.dispatched + 1
		}
		h.finishPass(next)
		h.mu.Unlock()
		return true
	}
	h.mu.Unlock()
	return h.passFromStore(from)
}

// planPass picks the start revision of the next pass and its watchers: those at or after that revision whose stream has room.
// Start revisions rotate, so that a watcher far behind does not delay those that are nearly synced. Watchers at the same revision
// share one read.
func (h *Hub) planPass() (from int64, ok bool) {
	if !h.attached {
		return 0, false
	}
	first, following := int64(-1), int64(-1)
	h.unsynced.all(func(w *Watcher) {
		if w.pass = passNone; !w.stream.hasRoom() {
			return
		}
		w.pass = passWaiting
		if first < 0 || w.next < first {
			first = w.next
		}
		if w.next > h.passStart && (following < 0 || w.next < following) {
			following = w.next
		}
	})
	if first < 0 {
		return 0, false
	}
	if h.passStart = following; following < 0 {
		h.passStart = first
	}
	h.unsynced.all(func(w *Watcher) {
		if w.pass == passWaiting && w.next >= h.passStart {
			w.pass = passActive
		}
	})
	return h.passStart, true
}

// passFromStore runs a pass that reads the changes from the store.
func (h *Hub) passFromStore(from int64) bool {
	h.storeMu.RLock()
	store := h.store
	if store == nil {
		h.storeMu.RUnlock()
		return false
	}
	var batches []*batch
	began := time.Now()
	now := store.Revision()
	next, err := store.Changes(h.ctx, from, min(historyBytes, h.streamBytes()), func(c mvcc.Change) {
		if n := len(batches); n == 0 || batches[n-1].revision != c.Revision {
			batches = append(batches, &batch{revision: c.Revision})
		}
		b := batches[len(batches)-1]
		b.changes = append(b.changes, c)
	})
	compacted := store.CompactRevision()
	h.storeMu.RUnlock()
	if err != nil {
		return h.handleReadError(err, compacted)
	}
	for _, b := range batches {
		h.mu.Lock()
		h.match(&h.unsynced, b, max(now, b.revision))
		h.mu.Unlock()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.finishPass(next)
	h.passDuration, h.passRevisions = time.Since(began), next-from
	return true
}

// finishPass advances the watchers of the pass to next, except those whose stream filled up. Watchers that have reached the
// dispatched revision become synced.
func (h *Hub) finishPass(next int64) {
	for i, s := range h.heldStreams {
		s.release()
		h.heldStreams[i] = nil
	}
	h.heldStreams = h.heldStreams[:0]
	if !h.attached {
		return
	}
	var arrived []*Watcher
	h.unsynced.all(func(w *Watcher) {
		if w.pass != passActive {
			return
		}
		if w.next = max(w.next, next); w.next > h.dispatched {
			arrived = append(arrived, w)
		}
	})
	for _, w := range arrived {
		w.behind = false
		h.unsynced.move(w, &h.synced)
	}
}

// handleReadError cancels the watchers whose next revision is compacted. Any other error comes from the database file and is
// logged. Watchers that need the unreadable data receive no more events.
func (h *Hub) handleReadError(err error, compacted int64) bool {
	if !errors.Is(err, mvcc.ErrCompacted) {
		if h.ctx.Err() == nil {
			h.logger.Error("failed to read history for watchers that are behind", zap.Error(err))
		}
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	var gone []*Watcher
	h.unsynced.all(func(w *Watcher) {
		if w.next < compacted {
			gone = append(gone, w)
		}
	})
	for _, w := range gone {
		rareCompactedWhileBehind.Reach()
		h.remove(w)
		w.stream.queueControl(Reply{ID: w.id, Canceled: true, CompactRevision: compacted})
	}
	return true
}
