package kubeload

import (
	"fmt"
	"sync"
)

// ack is what the store has acknowledged of a write.
type ack struct {
	revision int64
	// bound is set if the write applied at revision or earlier. That is all that the retry of a deletion can find out.
	bound   bool
	retried bool
}

// acknowledge interprets a response. Every object has one writer, so a guard can fail only because an earlier attempt has applied.
func acknowledge(w Write, o Outcome, retried bool) (ack, error) {
	switch {
	case o.Succeeded:
		return ack{revision: o.Revision, retried: retried}, nil
	case retried && w.Value == nil && o.Current.Revision == 0:
		return ack{revision: o.Revision, bound: true, retried: true}, nil
	case retried && w.Value != nil && stamped(o.Current.Value) == stamped(w.Value):
		return ack{revision: o.Current.Revision, retried: true}, nil
	}
	return ack{}, fmt.Errorf("%s was acknowledged at revision %d, but its guard failed and found revision %d", w.Key, w.Expected, o.Current.Revision)
}

// ledger records all acknowledged writes.
type ledger struct {
	mu     sync.Mutex       // guards the fields below
	acks   [resources][]ack // by writeID; the zero value if not acknowledged
	newest [resources]int64 // revision
}

func (l *ledger) add(r resource, id writeID, a ack) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.acks[r]) <= int(id) {
		l.acks[r] = append(l.acks[r], ack{})
	}
	l.acks[r][id] = a
	l.newest[r] = max(l.newest[r], a.revision)
}

func (l *ledger) revision(r resource) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.newest[r]
}

// sighting is an event that a watcher has received.
type sighting struct {
	id       writeID
	revision int64
}

// verify compares the events of a watcher, which has reached a revision, with the acknowledged writes up to that revision.
func verify(acks []ack, seen []sighting, reached int64) error {
	found := make([]bool, len(acks))
	for _, s := range seen {
		if int(s.id) >= len(acks) || acks[s.id].revision == 0 {
			continue // in flight when the trial stopped
		}
		switch a := acks[s.id]; {
		case a.revision == s.revision, a.bound && s.revision < a.revision:
			found[s.id] = true
		case a.retried && found[s.id] && s.id%podSteps == 0:
			// A creation that timed out has applied after its pod was deleted. No guard prevents that.
		default:
			return fmt.Errorf("write %d was acknowledged at revision %d, but its event has revision %d", s.id, a.revision, s.revision)
		}
	}
	for id, a := range acks {
		if a.revision != 0 && a.revision <= reached && !found[id] {
			return fmt.Errorf("write %d was acknowledged at revision %d, but the watcher reached revision %d without its event", id, a.revision, reached)
		}
	}
	return nil
}
