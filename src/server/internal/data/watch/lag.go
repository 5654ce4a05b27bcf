package watch

// lagSample bounds how many unsynced watchers of a stream Lag looks at while it holds Hub.mu.
const lagSample = watchersPerLock

// Lag describes how far a stream's client is behind.
type Lag struct {
	Watchers int
	// Behind is the number of unsynced watchers.
	Behind int
	// Full means that the queue accepts no events, because the client reads too slowly.
	Full        bool
	QueuedBytes int
	// Revisions counts from the oldest revision that has yet to be sent to the newest one. It is 0 if nothing is left to send.
	Revisions int64
	// Key is the key, or the start of the range, of the watcher that needs that revision.
	Key string
}

// Lag returns the stream's current lag.
func (s *Stream) Lag() Lag {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	lag := Lag{Watchers: len(s.watchers), Behind: len(s.behind), Full: s.full || s.denied > 0 && s.first != nil, QueuedBytes: s.bytes}
	needs := func(w *Watcher, revision int64) {
		if n := h.dispatched - revision + 1; n > lag.Revisions {
			lag.Revisions, lag.Key = n, w.interval().from
		}
	}
	if e := s.first; e != nil && len(e.events) > 0 {
		needs(e.w, e.events[0].Revision)
	}
	for _, w := range s.behind[:min(len(s.behind), lagSample)] {
		needs(w, w.next)
	}
	return lag
}
