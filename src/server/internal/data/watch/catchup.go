package watch

import (
	"errors"
	"math"
	"runtime"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/mvcc"
)

const (
	// recentPerStep and visitsPerStep bound the batches and the watchers of a step from memory, which blocks the dispatcher.
	recentPerStep = 256
	visitsPerStep = 16 << 10
	// stepBytes is roughly what a step reads from the store.
	stepBytes = 256 << 10
	// watchersPerStep is the number of watchers for which a pass gets one more step.
	watchersPerStep = 1024
	// starvedRetry is how often streams that were denied memory ask again.
	starvedRetry = 50 * time.Millisecond
)

// syncer catches up unsynced watchers. One goroutine owns it.
//
// It works in passes. A pass picks a start revision and activates the watchers at or after it, so that they share its reads. Each
// step of the pass offers them the next changes. Only the start and the end of a pass visit every watcher, and the number of steps
// grows with the number of watchers. The cost is therefore the sum of watchers and revisions, not their product.
//
// An active watcher has seen every change before max(Watcher.next, syncer.next).
type syncer struct {
	hub *Hub

	next     int64      // first revision of the next step
	watchers []*Watcher // includes all active watchers

	pace    pacer
	paused  time.Duration // in the current pass
	passes  int
	changes []mvcc.Change // reused between steps
}

func (h *Hub) newSyncer() *syncer { return &syncer{hub: h, pace: h.newPacer()} }

// catchUp runs passes whenever an unsynced watcher can make progress.
func (h *Hub) catchUp() {
	for {
		var retry <-chan time.Time
		if h.starved.Swap(false) {
			retry = time.After(starvedRetry)
		}
		select {
		case <-h.catchUpWake:
		case <-retry:
		case <-h.ctx.Done():
			return
		}
		s := h.newSyncer()
		for more := true; more && h.ctx.Err() == nil; {
			more = s.pass()
		}
	}
}

// pass runs one pass. It returns false if no watcher can make progress.
func (s *syncer) pass() bool {
	steps := s.plan()
	if steps == 0 {
		return false
	}
	var err error
	for s.paused = 0; steps > 0 && len(s.watchers) > 0 && s.paused < maxPassPauses && err == nil; steps-- {
		var counts matchCounts
		if !s.stepFromMemory(&counts) {
			err = s.stepFromStore(&counts)
		}
		if counts.refused > counts.taken {
			break // most of what further steps read would have to be read again
		}
	}
	s.finish()
	return err == nil || s.hub.handleReadError(err)
}

// plan starts a pass for watchers whose stream has room, and returns its number of steps: 0 if there are no such watchers.
func (s *syncer) plan() (steps int) {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.attached {
		return 0
	}
	candidates := h.listBehind((*Stream).hasRoom)
	if len(candidates) == 0 {
		return 0
	}
	s.next, s.watchers = s.pickStart(candidates), candidates[:0]
	for _, w := range candidates {
		if w.behind && w.next >= s.next {
			w.active = true
			s.watchers = append(s.watchers, w)
		}
		h.yield()
	}
	return 1 + (len(h.lagging)+len(candidates))/watchersPerStep
}

// pickStart returns the start revision of a pass. Three choices take turns. The oldest revision collects all other watchers on its
// way, which bounds the total work. The oldest one in memory and the newest one in the store serve watchers that are nearly synced,
// so that they do not wait for those far behind.
func (s *syncer) pickStart(candidates []*Watcher) int64 {
	const none = math.MaxInt64
	var oldest, oldestInMemory, newestInStore int64 = none, none, 0
	for _, w := range candidates {
		oldest = min(oldest, w.next)
		if s.hub.recent.covers(w.next) {
			oldestInMemory = min(oldestInMemory, w.next)
		} else {
			newestInStore = max(newestInStore, w.next)
		}
		s.hub.yield()
	}
	s.passes++
	if s.passes%3 == 2 {
		if oldestInMemory != none {
			return oldestInMemory
		}
		s.passes++
	}
	if s.passes%3 == 0 {
		return max(oldest, newestInStore)
	}
	return oldest
}

// stepFromMemory runs a step on the recent batches. It returns false if they do not reach back far enough.
func (s *syncer) stepFromMemory(counts *matchCounts) bool {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	batches, ok := h.recent.from(s.next, recentPerStep+1)
	if !ok {
		return false
	}
	next := h.dispatched + 1
	for i, b := range batches {
		if i == recentPerStep || counts.visited >= visitsPerStep {
			next = b.revision
			break
		}
		h.match(&h.unsynced, b, b.revision, counts)
	}
	for _, stream := range h.releaseHeld() {
		stream.signal()
	}
	s.endStep(next)
	return true
}

// errDetached ends a pass while the hub has no store.
var errDetached = errors.New("watch: no store is attached")

// stepFromStore runs a step that reads from the store, and then lets other goroutines go first.
func (s *syncer) stepFromStore(counts *matchCounts) error {
	h := s.hub
	next, now, err := s.read()
	if err != nil {
		return err
	}
	readBytes := 0
	for i := range s.changes {
		readBytes += s.changes[i].RowBytes()
	}
	s.pace.begin(readBytes)
	crowd := s.matchChanges(min(now, next-1), counts)
	clear(s.changes)
	h.mu.Lock()
	served := h.releaseHeld()
	s.endStep(next)
	h.mu.Unlock()

	s.pace.wake(served, crowd)
	s.paused += s.pace.paused
	runtime.Gosched()
	return nil
}

// matchChanges offers s.changes to the watchers, and reports whether those are a crowd.
func (s *syncer) matchChanges(header int64, counts *matchCounts) (crowd bool) {
	h := s.hub
	sliceEnd, offeredBefore, revisions := counts.visited+visitsPerSlice, counts.revisions, 0
	var b batch
	for rest := s.changes; len(rest) > 0; rest = rest[len(b.changes):] {
		b.reuse(rest)
		h.mu.Lock()
		h.match(&h.unsynced, &b, header, counts)
		revisions++
		crowd = len(h.heldStreams) >= crowdStreams && counts.revisions-offeredBefore >= crowdFanOut*revisions
		h.mu.Unlock()
		if crowd && counts.visited >= sliceEnd {
			s.pace.giveWay()
			sliceEnd = counts.visited + visitsPerSlice
		}
	}
	return crowd
}

// read fills s.changes. It returns the revision that follows them, and the store's revision.
func (s *syncer) read() (next, now int64, err error) {
	h := s.hub
	h.storeMu.RLock()
	defer h.storeMu.RUnlock()
	if h.store == nil {
		return 0, 0, errDetached
	}
	now, s.changes = h.store.Revision(), s.changes[:0]
	next, err = h.store.Changes(h.ctx, s.next, min(stepBytes, h.streamBytes()), func(c mvcc.Change) {
		s.changes = append(s.changes, c)
	})
	return next, now, err
}

// releaseHeld lets the streams send what a step has queued, and returns them. The caller holds mu, and signals them.
func (h *Hub) releaseHeld() (served []*Stream) {
	served, h.heldStreams = h.heldStreams, nil
	for _, stream := range served {
		stream.inStep = false
		stream.release()
	}
	return served
}

// endStep advances the pass. While that is level with the dispatcher, it makes the watchers synced. The caller holds Hub.mu.
func (s *syncer) endStep(next int64) {
	h := s.hub
	s.next = max(s.next, next)
	for len(s.watchers) > 0 && s.next > h.dispatched {
		s.retireOne()
	}
}

// finish ends a pass.
func (s *syncer) finish() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	for len(s.watchers) > 0 {
		s.retireOne()
	}
}

// retireOne takes one watcher out of the pass, makes it synced if it has reached the dispatcher, and yields.
func (s *syncer) retireOne() {
	h, w := s.hub, s.watchers[0]
	s.watchers = s.watchers[1:]
	if w.active {
		w.active, w.next = false, max(w.next, s.next)
		if h.attached && w.next > h.dispatched {
			h.clearBehind(w)
			h.unsynced.move(w, &h.synced)
		}
	}
	h.yield()
}

// handleReadError reports whether catch-up can go on after err. An unexpected error comes from the database file and is logged.
// Watchers that need the unreadable data receive no more events.
func (h *Hub) handleReadError(err error) bool {
	if errors.Is(err, mvcc.ErrCompacted) {
		h.cancelCompacted()
		return true
	}
	if !errors.Is(err, errDetached) && h.ctx.Err() == nil {
		h.logger.Error("failed to read past events for slow watchers; the database may be damaged", zap.Error(err))
	}
	return false
}

// cancelCompacted cancels the watchers whose next revision is compacted. No pass may be in progress.
func (h *Hub) cancelCompacted() {
	var compacted int64
	h.storeMu.RLock()
	if h.store != nil {
		compacted = h.store.CompactRevision()
	}
	h.storeMu.RUnlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range h.listBehind(func(*Stream) bool { return true }) {
		if w.behind && w.next < compacted {
			rareCompactedWhileBehind.Reach()
			h.remove(w)
			w.stream.queueControl(Reply{ID: w.id, Canceled: true, CompactRevision: compacted})
		}
		h.yield()
	}
}
