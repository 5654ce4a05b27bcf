package cache

import (
	"context"

	"quoin.dev/client"
)

var _ client.Watcher = (*Cache)(nil)

// Watch delivers the changes to a key or a key range, like client.Watcher.Watch.
func (c *Cache) Watch(ctx context.Context, key string, opts ...client.OpOption) client.WatchChan {
	op := client.OpWatch(key, opts...)
	from := op.Rev()
	if from == 0 && c.covers(op) && c.Ready() {
		// The watch must see every put made after this call, and none acknowledged before it.
		now, err := c.latestRevision(ctx)
		if err != nil {
			return c.client.Watch(ctx, key, opts...)
		}
		from = now + 1
	}
	w := &watcher{op: op, key: key, opts: opts, from: from, out: make(chan client.WatchResponse, 1), wake: make(chan struct{}, 1)}
	if !c.register(ctx, w) {
		return c.client.Watch(ctx, key, opts...)
	}
	return w.out
}

// register starts serving a watcher. It returns false if the cache cannot serve it.
func (c *Cache) register(ctx context.Context, w *watcher) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.state.Load()
	if c.closed || s == nil || !c.covers(w.op) || w.from <= c.history.after {
		return false
	}
	for _, ch := range c.history.changes {
		if within(ch.kv.Key, w.op.KeyBytes(), w.op.RangeBytes()) && w.wants(ch) {
			w.changes = append(w.changes, ch)
			w.bytes += ch.size()
		}
	}
	signal(w.wake)
	c.watchers.add(w)
	w.header = s.header
	created := client.WatchResponse{Header: headerAt(s.header, s.revision), Created: true}
	c.running.Go(func() {
		defer close(w.out)
		defer c.unregister(w)
		if w.op.IsCreatedNotify() && !c.send(ctx, w, created) {
			return
		}
		c.serve(ctx, w)
	})
	return true
}

func (c *Cache) unregister(w *watcher) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.watchers.remove(w)
}

// serve sends a watcher's queued responses until the caller or the cache ends the watch.
func (c *Cache) serve(ctx context.Context, w *watcher) {
	for {
		select {
		case <-w.wake:
		case <-ctx.Done():
			return
		case <-c.ctx.Done():
			select {
			case w.out <- client.WatchResponse{Canceled: true}:
			default:
			}
			return
		}
		c.mu.Lock()
		changes, progress, next, compacted := w.changes, w.progress, w.next, w.compacted
		w.changes, w.bytes, w.progress = nil, 0, 0
		c.mu.Unlock()
		if len(changes) > 0 {
			last := changes[len(changes)-1].kv.ModRevision
			if !c.send(ctx, w, client.WatchResponse{Header: headerAt(w.header, last), Events: events(changes, w.op.IsPrevKV())}) {
				return
			}
			if progress > 0 {
				progress = max(progress, last)
			}
		}
		switch {
		case compacted > 0:
			c.send(ctx, w, client.WatchResponse{Header: headerAt(w.header, compacted), Canceled: true, CompactRevision: compacted})
			return
		case next > 0:
			c.watchUpstream(ctx, w, next)
			return
		case progress > 0 && !c.send(ctx, w, client.WatchResponse{Header: headerAt(w.header, progress)}):
			return
		}
	}
}

func events(changes []change, withPrevious bool) []*client.Event {
	out := make([]*client.Event, len(changes))
	for i, ch := range changes {
		out[i] = ch.event(withPrevious)
	}
	return out
}

func (c *Cache) send(ctx context.Context, w *watcher, r client.WatchResponse) bool {
	select {
	case w.out <- r:
		return true
	case <-ctx.Done():
		return false
	case <-c.ctx.Done():
		return false
	}
}

// watchUpstream serves a watcher from its own watch on the cluster.
func (c *Cache) watchUpstream(ctx context.Context, w *watcher, next int64) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	opts := append(append([]client.OpOption{}, w.opts...), client.WithRev(next))
	for r := range c.client.Watch(ctx, w.key, opts...) {
		if r.Created {
			continue // the cache has already sent this notification
		}
		if !c.send(ctx, w, r) {
			return
		}
	}
}

// RequestProgress requests a progress notification for every watch of the cache. It arrives once they have received every event
// up to its header revision. The request can be lost if the connection breaks.
func (c *Cache) RequestProgress(ctx context.Context) error {
	c.mu.Lock()
	c.watchers.each(func(w *watcher) { w.progressRequested = true })
	c.mu.Unlock()
	_ = c.client.RequestProgress(ctx) // an error means that no watch has fallen back to the cluster
	return c.client.RequestProgress(c.ctx)
}
