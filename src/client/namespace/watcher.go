package namespace

import (
	"context"
	"sync"

	"quoin.dev/api/mvccpb"
	"quoin.dev/client"
	"quoin.dev/client/clientv3util"
)

// NewWatcher wraps w to watch keys under the prefix and strip it from events. Close also closes w.
func NewWatcher(w client.Watcher, prefix string) client.Watcher {
	return &watcher{Watcher: w, prefix: prefix, closed: make(chan struct{})}
}

type watcher struct {
	client.Watcher
	prefix string
	once   sync.Once
	closed chan struct{} // closed after Watcher.Close returns
}

func (w *watcher) Watch(ctx context.Context, key string, opts ...client.OpOption) client.WatchChan {
	op := client.OpWatch(key, opts...)
	from, end := op.KeyBytes(), op.RangeBytes()
	if len(from) == 0 {
		from = []byte{0} // a member treats an empty key as the smallest key
	}
	from, end = clientv3util.PrefixInterval(w.prefix, from, end)
	interval := func(op *client.Op) {
		op.WithKeyBytes(from)
		op.WithRangeBytes(end)
	}
	in := w.Watcher.Watch(ctx, key, append(opts[:len(opts):len(opts)], interval)...)
	out := make(chan client.WatchResponse, 1) // room for the last response when nobody reads
	go w.forward(ctx, in, out)
	return out
}

func (w *watcher) forward(ctx context.Context, in client.WatchChan, out chan<- client.WatchResponse) {
	defer close(out)
	for resp := range in {
		resp.Events = unprefixEvents(w.prefix, resp.Events)
		select {
		case out <- resp:
		case <-ctx.Done():
			return
		case <-w.closed:
			// The reader may be gone, so do not block. One that keeps reading learns why the watch ended.
			select {
			case out <- resp:
			default:
			}
		}
	}
}

func (w *watcher) Close() error {
	err := w.Watcher.Close()
	w.once.Do(func() { close(w.closed) })
	return err
}

func unprefixEvents(prefix string, events []*client.Event) []*client.Event {
	if len(events) == 0 {
		return events
	}
	out := make([]*client.Event, len(events))
	for i, e := range events {
		out[i] = &mvccpb.Event{Type: e.Type, Kv: unprefixKV(prefix, e.Kv), PrevKv: unprefixKV(prefix, e.PrevKv)}
	}
	return out
}
