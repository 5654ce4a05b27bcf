package cache

import (
	"quoin.dev/api/mvccpb"
	"quoin.dev/client"
)

// maxBacklogBytes limits the history for new watchers, and the queue of a slow watcher.
const maxBacklogBytes = 32 << 20

// change is an event with the previous key-value pair.
type change struct {
	kind     mvccpb.Event_EventType
	kv       *mvccpb.KeyValue
	previous *mvccpb.KeyValue // nil for a key that did not exist
}

func (ch change) size() int64 {
	n := size(ch.kv)
	if ch.previous != nil {
		n += size(ch.previous)
	}
	return n
}

// event returns the change for a watcher, which may alter it.
func (ch change) event(withPrevious bool) *client.Event {
	e := &client.Event{Type: ch.kind, Kv: clone(ch.kv, true)}
	if withPrevious && ch.previous != nil {
		e.PrevKv = clone(ch.previous, true)
	}
	return e
}

// history holds the most recent changes, in whole revisions.
type history struct {
	after   int64 // the history is complete after this revision
	changes []change
	bytes   int64
}

func (h *history) restart(revision int64) { *h = history{after: revision} }

// add appends a change and forgets the oldest revisions beyond the limits.
func (h *history) add(ch change, maxEvents int) {
	h.changes = append(h.changes, ch)
	h.bytes += ch.size()
	for len(h.changes) > maxEvents || h.bytes > maxBacklogBytes {
		h.after = h.changes[0].kv.ModRevision
		n := 0
		for n < len(h.changes) && h.changes[n].kv.ModRevision == h.after {
			h.bytes -= h.changes[n].size()
			h.changes[n] = change{} // do not let the backing array retain it
			n++
		}
		h.changes = h.changes[n:]
	}
}
