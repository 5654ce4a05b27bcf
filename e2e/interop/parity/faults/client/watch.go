package main

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"quoin.dev/quoin/e2e/interop/parity/faults/workload"
)

// watch follows one key. It is not created again after it ends.
type watch struct {
	mu        sync.Mutex // guards the rest
	history   workload.Watch
	version   int64 // of the last event
	delivered time.Time
}

func openWatch(ctx context.Context, watcher clientv3.Watcher, kind string) (*watch, error) {
	key := workload.BusyKey
	switch kind {
	case workload.Idle:
		key = "idle"
	case workload.RequireLeader:
		ctx = clientv3.WithRequireLeader(ctx)
	}
	responses := watcher.Watch(ctx, key, clientv3.WithCreatedNotify())
	created := <-responses
	if !created.Created || created.Err() != nil {
		return nil, cmp.Or(created.Err(), errors.New("the channel is closed"))
	}
	w := &watch{history: workload.Watch{Kind: kind, Member: created.Header.MemberId}}
	go func() {
		for response := range responses {
			w.receive(&response)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.history.Ended = cmp.Or(w.history.Ended, "the channel is closed")
	}()
	return w, nil
}

func (w *watch) receive(response *clientv3.WatchResponse) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h := &w.history
	if err := response.Err(); err != nil {
		h.Ended, h.Compacted = err.Error(), response.CompactRevision != 0
		return
	}
	if len(response.Events) == 0 {
		h.Unrequested++
		return
	}
	if w.version > 0 {
		h.LongestGap = max(h.LongestGap, time.Since(w.delivered))
	}
	w.delivered = time.Now()
	for _, event := range response.Events {
		if event.Kv.Version <= w.version {
			h.Repeated++
			continue
		}
		h.Missed += int(event.Kv.Version - w.version - 1)
		w.version = event.Kv.Version
	}
}

func (w *watch) result(lastVersion int64) workload.Watch {
	w.mu.Lock()
	defer w.mu.Unlock()
	h := w.history
	h.Behind = h.Kind != workload.Idle && h.Ended == "" && w.version < lastVersion
	return h
}
