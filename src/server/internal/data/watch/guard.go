package watch

// Check returns why the client of a stream may not watch a range, or nil. The range is given as in Options.
type Check func(key, end []byte) error

// Guard tells a stream what its client may watch, which can change while the stream is open.
type Guard interface {
	// Admit checks a new watcher against the permissions of this moment. It must not block.
	Admit(key, end []byte) error
	// Changed returns nil unless permissions may have been revoked since its last call. Next calls it after it has taken a reply from
	// the queue, so it sees every revocation that precedes an event of that reply. An error means that the client may watch nothing.
	Changed() (Check, error)
}

// GuardWith makes the stream cancel the watchers that lose their permission, and drop their queued events. Call it before Watch.
func (s *Stream) GuardWith(g Guard) { s.guard = g }

// Wake makes a waiting Next consult the guard.
func (s *Stream) Wake() { s.signal() }

// enforce applies a change of permissions. After an error, the stream has no events left, and no watchers. Its remaining replies
// are then those of PrepareResume, for the watchers that have not lost an event.
func (s *Stream) enforce() error {
	if s.guard == nil {
		return nil
	}
	check, err := s.guard.Changed()
	switch {
	case err != nil:
		s.shutOut()
	case check != nil:
		s.revoke(check)
	}
	return err
}

// revoke cancels the watchers that fail the check.
func (s *Stream) revoke(check Check) {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range s.watchers {
		if err := check(w.interval().bounds()); err != nil {
			h.remove(w)
			s.queueControl(Reply{ID: w.id, Canceled: true, Reason: err.Error()})
		}
		h.yield()
	}
	// The queue may also have events of watchers that were canceled earlier.
	gap := false
	s.eachUnsent(func(e *entry) {
		if e.control == nil && check(e.w.interval().bounds()) != nil {
			e.dropped, gap = true, true
		} else if gap && e.isProgress() {
			e.dropped = true // it would claim that the dropped events were sent
		}
	})
}

// shutOut removes all watchers, and drops all replies. It queues a progress notification for each watcher that has had all its replies.
func (s *Stream) shutOut() {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	s.closed = true
	reached := map[int64]int64{} // revisions by ID
	for _, w := range s.watchers {
		if h.needsResumePoint(w) {
			reached[w.id] = h.dispatched
		}
		h.remove(w)
		h.yield()
	}
	s.eachUnsent(func(e *entry) {
		e.dropped = true
		if e.control == nil {
			delete(reached, e.w.id)
		} else if !e.isProgress() {
			delete(reached, e.control.ID)
		}
	})
	for id, revision := range reached {
		s.queueControl(Reply{ID: id, Revision: revision})
	}
}

// eachUnsent calls fn for the entries that Next has yet to return, in order. Only the goroutine of Next may call it.
func (s *Stream) eachUnsent(fn func(*entry)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rest != nil {
		fn(s.rest)
	}
	for e := s.first; e != nil; e = e.next {
		fn(e)
	}
}
