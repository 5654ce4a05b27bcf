package kubeload

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const progressInterval = 100 * time.Millisecond

// watcher is the watch cache of one API server for one resource.
type watcher struct {
	trial    *trial
	resource resource
	store    Store
	reached  atomic.Int64 // revision of the last event or progress notification
	seen     []sighting   // belongs to the goroutine of watch

	mu      sync.Mutex      // guards pending
	pending []time.Duration // intended starts of the progress requests since the last notification
}

// watch resumes the watch whenever it fails, as it does on a member without a leader.
func (w *watcher) watch(ctx context.Context) {
	t := w.trial
	for {
		err := w.store.Watch(ctx, prefixes[w.resource], w.reached.Load()+1, func(e Event) {
			if err := w.receive(e, t.now()); err != nil {
				t.fail(w.wrap(err))
			}
		})
		if errors.Is(err, ErrCompacted) {
			t.fail(overload("a watcher fell behind the compaction"))
		}
		if !t.sleepUntil(ctx, t.now()+retryPause) {
			return
		}
	}
}

func (w *watcher) wrap(err error) error {
	return fmt.Errorf("watcher of %s: %w", prefixes[w.resource], err)
}

// receive checks the order of an event and records its delay.
func (w *watcher) receive(e Event, now time.Duration) error {
	reached := w.reached.Load()
	if e.Progress {
		w.reached.Store(max(reached, e.Revision))
		w.answer(now)
		return nil
	}
	if e.Revision <= reached {
		return fmt.Errorf("received an event at revision %d after revision %d", e.Revision, reached)
	}
	id, previous := stamped(e.Value), stamped(e.Previous.Value)
	if e.Value == nil {
		id = previous + 1
	}
	want, updates := w.trial.schedule.predecessor(w.resource, id)
	switch {
	case id < 0 || deletes(w.resource, id) != (e.Value == nil):
		return fmt.Errorf("the event at revision %d matches no write", e.Revision)
	case updates != (e.Previous.Revision != 0) || previous != want:
		return fmt.Errorf("the event at revision %d has the wrong previous value", e.Revision)
	}
	w.seen = append(w.seen, sighting{id, e.Revision})
	w.reached.Store(e.Revision)
	w.trial.lag.record(w.trial.schedule.intended(w.resource, id), now)
	return nil
}

// answer completes all pending progress requests. A server may ignore a request, which then waits for the response to a later one.
func (w *watcher) answer(now time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, intended := range w.pending {
		w.trial.progress.record(intended, now)
	}
	w.pending = w.pending[:0]
}

// requestProgress sends a request every progressInterval, starting at first.
func (w *watcher) requestProgress(ctx context.Context, first time.Duration) {
	for due := first; w.trial.sleepUntil(ctx, due); due += progressInterval {
		w.mu.Lock()
		w.pending = append(w.pending, due)
		w.mu.Unlock()
		_ = w.store.RequestProgress(ctx) // a request that fails stays pending
	}
}

// abandon records the requests that were overdue when the trial stopped, so that a server cannot improve its delay by not responding.
func (w *watcher) abandon(stopped time.Duration) {
	if len(w.pending) > 0 && stopped-w.pending[0] > progressInterval {
		w.answer(stopped)
	}
}
