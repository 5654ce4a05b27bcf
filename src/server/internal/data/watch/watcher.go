package watch

import "errors"

// Reasons to refuse a watcher.
var (
	ErrEmptyRange  = errors.New("mvcc: watcher range is empty")
	ErrDuplicateID = errors.New("mvcc: duplicate watch ID provided on the WatchStream")
)

var errNoMemory = errors.New("etcdserver: too many watchers for the memory of this member")

// Options of a watcher.
type Options struct {
	Key, End []byte // as in a range
	ID       int64  // 0: the stream chooses
	Start    int64  // first revision of interest; 0: the next one
	PrevKV   bool
	NoPut    bool
	NoDelete bool
	Fragment bool
	Progress bool // send progress notifications while idle
}

// Watcher is one watch of a stream. Hub.mu guards its fields, except open, which Stream.mu guards. The struct is kept small,
// since there may be a million watchers.
type Watcher struct {
	position
	stream       *Stream
	id           int64
	start        int64 // first revision of interest
	next         int64 // first revision that was not seen
	resume       int64 // where the client would resume it, at the earliest
	open         *entry
	touchedIndex int32 // 1-based index in Hub.touched while a batch is matched; 0 if absent
	behindIndex  int32 // index in Stream.behind, if behind

	prevKV, noPut, noDelete, fragment, progress bool

	behind bool
	active bool // it is behind and takes part in the current catch-up pass
	quiet  bool // no event since the last tick
}

// newInterval converts the range of a watch. An empty key means the smallest key. An end of one zero byte means no upper bound.
func newInterval(key, end []byte) (interval, error) {
	if len(key) == 0 {
		key = []byte{0}
	}
	switch {
	case len(end) == 0:
		return interval{from: string(key), single: true}, nil
	case len(end) == 1 && end[0] == 0:
		return interval{from: string(key), open: true}, nil
	case string(end) <= string(key):
		return interval{}, ErrEmptyRange
	}
	return interval{from: string(key), to: string(end)}, nil
}

// Watch adds a watcher and queues its created reply with revision now. If the start revision is compacted, a canceled reply
// follows soon. A closed stream ignores the call.
func (s *Stream) Watch(o Options, now, compacted int64) error {
	in, err := newInterval(o.Key, o.End)
	if err != nil {
		return err
	}
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.closed {
		return nil
	}
	if s.guard != nil { // under the lock, so that a revocation either is seen here or finds the watcher
		if err := s.guard.Admit(in.bounds()); err != nil {
			return err
		}
	}
	id := o.ID
	if id == 0 {
		for s.watchers[s.nextID] != nil {
			s.nextID++
		}
		id = s.nextID
		s.nextID++
	} else if s.watchers[id] != nil {
		return ErrDuplicateID
	}
	if _, reused := s.doomed[id]; reused {
		s.cancelAllDoomed()
	}
	if !s.hold.Keep(in.bytes()) {
		return errNoMemory
	}
	w := &Watcher{
		stream: s, id: id, start: o.Start, next: o.Start, resume: o.Start, quiet: true,
		prevKV: o.PrevKV, noPut: o.NoPut, noDelete: o.NoDelete, fragment: o.Fragment, progress: o.Progress,
	}
	if o.Start == 0 {
		w.next, s.progress.known = now+1, max(s.progress.known, now)
		w.resume = now
	}
	s.queueControl(Reply{ID: id, Created: true, Revision: now})
	if w.next < compacted {
		s.doom(id, doomedWatcher{compacted, in.bytes()})
		return nil
	}
	s.watchers[id] = w
	h.startBuffering()
	s.trackStart(w)
	if w.next > h.dispatched && h.attached {
		h.synced.add(in, w)
		return nil
	}
	h.setBehind(w)
	h.unsynced.add(in, w)
	h.wakeCatchUp()
	return nil
}

// Cancel removes a watcher and queues its canceled reply. It returns false if the stream has no watcher with that ID.
func (s *Stream) Cancel(id, now int64) bool {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	w := s.watchers[id]
	if w == nil {
		return false
	}
	s.hub.remove(w)
	s.queueControl(Reply{ID: id, Canceled: true, Revision: now})
	return true
}

// Refuse queues the reply to a watch that could not be created.
func (s *Stream) Refuse(reason string, now int64) {
	s.queueControl(Reply{ID: -1, Created: true, Canceled: true, Reason: reason, Revision: now})
}
