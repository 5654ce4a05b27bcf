package clientcheck

import (
	"cmp"
	"maps"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/relay"
)

// watch is the application's interest in a range of keys. It outlasts the watchers that serve it.
type watch struct {
	keys keyRange
	lane *lane
	// open counts its watchers, and live those that can deliver events.
	open, live int
	// next is the first revision that no watcher has delivered or skipped, or 0.
	next int64
	// awaited is the start of its latest watcher if that was a future revision, and otherwise 0.
	awaited int64
	// unanchored is when a watcher last started without a revision, although the application had read or watched the keys before.
	unanchored time.Duration
	// queued means that the key is an entry in the queue of a lock or an election.
	queued bool
	// limited means that its last watcher had a deadline.
	limited bool
	// first is when a watcher was first created, delivered when one first had an event, and closed when the client last closed one.
	first, delivered, closed time.Duration
	// added is when a watcher was last created, and muted when one last stopped working, for any reason.
	added, muted time.Duration
	interruption *interruption
}

// watcher is one create request on a stream.
type watcher struct {
	*watch
	request *pb.WatchCreateRequest
	conn    *conn
	sent    time.Duration
	// created is set while it counts as live.
	created bool
}

func (w *watch) activity() activity { return activity{verb: watching, key: w.keys.start} }

func (w *watch) operation() operation { return operation{relay.Watch, w.keys.String()} }

func (k *call) allWatchers() []*watcher {
	return slices.AppendSeq(slices.Clone(k.creating), maps.Values(k.watchers))
}

func (c *instance) watchRequest(k *call, r *pb.WatchRequest) {
	if cancel := r.GetCancelRequest(); cancel != nil && k.watchers[cancel.WatchId] != nil {
		c.closeWatcher(k.watchers[cancel.WatchId])
		delete(k.watchers, cancel.WatchId)
	}
	create := r.GetCreateRequest()
	if create == nil {
		return
	}
	keys := rangeOf(create)
	if c.watches[keys] == nil {
		makeRoom(c, c.watches, func(w *watch) bool { return w.open == 0 && w.interruption == nil && !c.isRegular(w) })
		c.watches[keys] = &watch{keys: keys, lane: c.newLane("watch " + keys.String())}
	}
	w := &watcher{watch: c.watches[keys], request: create, conn: k.conn, sent: c.now}
	w.open++
	w.limited = k.hasDeadline
	k.key, k.creating = keys.String(), append(k.creating, w)
	if k.conn.silence != nil {
		c.interrupt(w, k.conn.deadCause())
	}
}

func (c *instance) watchResponse(k *call, r *pb.WatchResponse) {
	if r.Created && len(k.creating) > 0 {
		w := k.creating[0]
		k.creating = k.creating[1:]
		if r.Canceled {
			c.canceled(w, r)
			return
		}
		if k.watchers == nil {
			k.watchers = map[int64]*watcher{}
		}
		k.watchers[r.WatchId] = w
		c.created(w, r.GetHeader().GetRevision())
	}
	switch w := k.watchers[r.WatchId]; {
	case !r.Created && !r.Canceled && r.CompactRevision == 0 && len(r.Events) == 0: // a progress notification, for one watcher or for all
		for id, w := range k.watchers {
			if r.WatchId == id || r.WatchId == -1 {
				w.next = max(w.next, r.GetHeader().GetRevision()+1)
			}
		}
	case w == nil:
	case r.Canceled || r.CompactRevision != 0:
		delete(k.watchers, r.WatchId)
		c.canceled(w, r)
	case len(r.Events) > 0:
		w.next = max(w.next, r.Events[len(r.Events)-1].GetKv().GetModRevision()+1)
		w.delivered = cmp.Or(w.delivered, c.now)
		for _, e := range r.Events {
			if own, ok := c.written[string(e.Kv.GetKey())]; ok && e.Kv.GetModRevision() > own.revision {
				own.heard = c.now
				c.written[string(e.Kv.GetKey())] = own
			}
		}
		c.resolve(w.watch)
	}
}

func (c *instance) created(w *watcher, revision int64) {
	c.settle(w.watch)
	start := w.request.StartRevision
	if start <= 0 {
		start = revision + 1
	}
	if w.awaited = 0; start > revision+1 {
		w.awaited = start
	}
	c.findGap(w, start)
	w.next, w.created = max(w.next, start), true
	w.live++
	w.first, w.added = cmp.Or(w.first, c.now), c.now
	w.lane.set(c.now, history.SpanActive, w.conn.member)
	if w.interruption == nil {
		c.succeeded(w.operation())
	}
	c.resumed(w.watch)
}

// canceled handles a watcher that the server has closed or rejected.
func (c *instance) canceled(w *watcher, r *pb.WatchResponse) {
	reason := errorMessage(r.CancelReason)
	if r.CompactRevision != 0 {
		reason = compacted
	}
	c.failed(w.operation(), w.sent, reason)
	c.breakWatcher(w, c.causeOf(reason))
}

// mute stops counting a watcher as live.
func (w *watcher) mute(now time.Duration) {
	if w.created {
		w.created, w.muted = false, now
		w.live--
	}
}

// breakWatcher ends a watcher against the client's will.
func (c *instance) breakWatcher(w *watcher, why cause) {
	w.open--
	c.interrupt(w, why)
}

// closeWatcher ends a watcher at the client's request.
func (c *instance) closeWatcher(w *watcher) {
	w.open--
	if w.created {
		w.closed = c.now
		w.mute(c.now)
		c.resolve(w.watch)
	} else if i := w.interruption; i != nil {
		i.closed = true
	}
}
