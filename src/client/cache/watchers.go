package cache

import (
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
)

// watchers indexes watchers by the keys they watch. Cache.mu guards it.
type watchers struct {
	byKey   map[string]map[*watcher]bool // watchers of a single key
	ranges  map[*watcher]bool
	pending map[*watcher]bool // have changes queued since the last call of wake
}

func (ws *watchers) add(w *watcher) {
	if ws.ranges == nil {
		ws.byKey, ws.ranges, ws.pending = map[string]map[*watcher]bool{}, map[*watcher]bool{}, map[*watcher]bool{}
	}
	if len(w.op.RangeBytes()) > 0 {
		ws.ranges[w] = true
		return
	}
	key := string(w.op.KeyBytes())
	if ws.byKey[key] == nil {
		ws.byKey[key] = map[*watcher]bool{}
	}
	ws.byKey[key][w] = true
}

func (ws *watchers) remove(w *watcher) {
	delete(ws.pending, w)
	delete(ws.ranges, w)
	key := string(w.op.KeyBytes())
	if same := ws.byKey[key]; same != nil {
		delete(same, w)
		if len(same) == 0 {
			delete(ws.byKey, key)
		}
	}
}

// dispatch queues a change for all watchers of its key. A watcher whose queue is full falls back to the cluster.
func (ws *watchers) dispatch(ch change, maxEvents int) {
	enqueue := func(w *watcher) {
		if !w.wants(ch) {
			return
		}
		ws.pending[w] = true
		if !w.queue(ch, maxEvents) {
			ws.remove(w)
			signal(w.wake)
		}
	}
	for w := range ws.byKey[string(ch.kv.Key)] {
		enqueue(w)
	}
	for w := range ws.ranges {
		if within(ch.kv.Key, w.op.KeyBytes(), w.op.RangeBytes()) {
			enqueue(w)
		}
	}
}

// wake signals the watchers that have new changes. Call it after all changes of a revision, which must be delivered together.
func (ws *watchers) wake() {
	for w := range ws.pending {
		signal(w.wake)
	}
	clear(ws.pending)
}

func (ws *watchers) each(f func(*watcher)) {
	for _, same := range ws.byKey {
		for w := range same {
			f(w)
		}
	}
	for w := range ws.ranges {
		f(w)
	}
}

// progress queues a progress notification for the watchers that want one.
func (ws *watchers) progress(revision int64) {
	ws.each(func(w *watcher) {
		if w.op.IsProgressNotify() || w.progressRequested {
			w.progressRequested, w.progress = false, revision
			signal(w.wake)
		}
	})
}

// endAll removes all watchers. It first calls f on each to record how it ends.
func (ws *watchers) endAll(f func(*watcher)) {
	ws.each(func(w *watcher) {
		f(w)
		signal(w.wake)
	})
	*ws = watchers{}
}

// watcher is a watch that the cache feeds.
type watcher struct {
	op     client.Op
	key    string
	opts   []client.OpOption
	header *pb.ResponseHeader // supplies the cluster and member IDs
	out    chan client.WatchResponse
	wake   chan struct{} // capacity 1

	// The mutex of the cache guards the fields below.
	from              int64 // changes below this revision are not wanted
	changes           []change
	bytes             int64
	progress          int64 // progress revision to send after the changes; 0 = none
	progressRequested bool  // set by RequestProgress
	next              int64 // revision at which to fall back to the cluster; 0 = not yet
	compacted         int64 // the cluster's revision after a restore; 0 = no restore
}

func (w *watcher) wants(ch change) bool {
	return ch.kv.ModRevision >= w.from && !(ch.kind == client.EventTypePut && w.op.IsFilterPut()) && !(ch.kind == client.EventTypeDelete && w.op.IsFilterDelete())
}

// queue appends a change. If the queue is full, it keeps only the earlier revisions, makes the watcher fall back to the cluster,
// and returns false.
func (w *watcher) queue(ch change, maxEvents int) bool {
	if len(w.changes) < maxEvents && w.bytes+ch.size() <= maxBacklogBytes {
		w.changes = append(w.changes, ch)
		w.bytes += ch.size()
		return true
	}
	revision := ch.kv.ModRevision
	for len(w.changes) > 0 && w.changes[len(w.changes)-1].kv.ModRevision == revision {
		w.changes = w.changes[:len(w.changes)-1]
	}
	w.fallBack(revision)
	return false
}

// fallBack makes the watcher resume on the cluster at revision, once it has sent its queue.
func (w *watcher) fallBack(revision int64) { w.next, w.progress = max(revision, w.from), 0 }
