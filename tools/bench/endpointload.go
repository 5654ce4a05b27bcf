package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/sleep"
)

const (
	endpointTimeout       = 5 * time.Second // for each request, and for the last events
	endpointGetsPerSecond = 50
	rewatchPause          = 100 * time.Millisecond
)

// endpoint is one member. It retries nothing.
type endpoint interface {
	put(context.Context, *etcdserverpb.PutRequest) error
	get(context.Context, *etcdserverpb.RangeRequest) error
	// watch opens a stream that lasts until the context is done.
	watch(context.Context, *etcdserverpb.WatchRequest) (receive func() (*etcdserverpb.WatchResponse, error), err error)
}

// endpointResult is what a client with one endpoint saw. An event that failed is one that never arrived, although its put succeeded.
type endpointResult struct {
	puts, gets, events timings
	endedWatches       int
}

func (r endpointResult) addTo(v values) {
	v[metricRequests], v[metricFailed] = float64(len(r.puts.took)+len(r.gets.took)), float64(r.puts.failed+r.gets.failed)
	v[metricP50], v[metricP99], v[metricMax] = r.puts.percentile(50), r.puts.percentile(99), r.puts.percentile(100)
	v[metricGetP99], v[metricGetMax] = r.gets.percentile(99), r.gets.percentile(100)
	v[metricLagP99], v[metricLagMax] = r.events.percentile(99), r.events.percentile(100)
	v[metricMissedEvents], v[metricEndedWatches] = float64(r.events.failed), float64(r.endedWatches)
}

// loadEndpoint sends puts and linearizable gets while a job runs, and watches the puts.
func loadEndpoint(ctx context.Context, e endpoint, puts paced, job func() error) (r endpointResult, err error) {
	watching, stopWatching := context.WithCancel(ctx)
	defer stopWatching()
	w := &putWatch{endpoint: e, began: time.Now(), failed: map[time.Duration]time.Duration{}, arrived: map[time.Duration]time.Duration{}}
	var watcher, loops sync.WaitGroup
	watcher.Go(func() { r.endedWatches = w.run(watching) })
	if !w.await(ctx, func() bool { return w.next > 0 }) {
		stopWatching()
		watcher.Wait()
		return r, errors.Join(errors.New("the watch was not created"), w.err)
	}

	running, stop := context.WithCancel(ctx)
	loops.Go(func() {
		r.puts = openLoop(running, puts.perSecond, func(n int, due time.Time) error {
			ctx, cancel := context.WithDeadline(ctx, due.Add(endpointTimeout))
			defer cancel()
			return w.put(ctx, pacedKey(n), puts.valueBytes, due)
		})
	})
	loops.Go(func() {
		r.gets = openLoop(running, endpointGetsPerSecond, func(n int, due time.Time) error {
			ctx, cancel := context.WithDeadline(ctx, due.Add(endpointTimeout))
			defer cancel()
			return e.get(ctx, &etcdserverpb.RangeRequest{Key: pacedKey(n)})
		})
	})
	err = job()
	stop()
	loops.Wait()

	w.await(ctx, func() bool { return len(w.missing()) == 0 })
	stopWatching()
	watcher.Wait()
	r.events = w.lags()
	return r, errors.Join(err, ctx.Err())
}

// putWatch matches puts with their events. A put is identified by its intended start, which its value holds. Times count from began.
type putWatch struct {
	endpoint endpoint
	began    time.Time

	err error // ended the last stream; read it only after run has returned

	mu              sync.Mutex // guards the fields below; only run writes next
	next            int64      // the revision from which to reopen the watch; 0 until it is created
	succeeded       []time.Duration
	failed, arrived map[time.Duration]time.Duration // when a put failed, and when its event arrived
}

func (w *putWatch) put(ctx context.Context, key []byte, valueBytes int, due time.Time) error {
	id := due.Sub(w.began)
	err := w.endpoint.put(ctx, &etcdserverpb.PutRequest{Key: key, Value: fmt.Appendf(nil, "%-*d", valueBytes, id)})
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.failed[id] = time.Since(w.began)
	} else {
		w.succeeded = append(w.succeeded, id)
	}
	return err
}

// run watches until ctx is done, and returns how many streams ended before that. It reopens them, as a client would.
func (w *putWatch) run(ctx context.Context) (ended int) {
	for {
		err := w.follow(ctx)
		if ctx.Err() != nil {
			return ended
		}
		ended, w.err = ended+1, err
		_ = sleep.For(ctx, rewatchPause)
	}
}

func (w *putWatch) follow(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	create := &etcdserverpb.WatchCreateRequest{Key: []byte(pacedPrefix), RangeEnd: []byte(pacedPrefix + "\xff"), StartRevision: w.next}
	receive, err := w.endpoint.watch(ctx, &etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: create}})
	for err == nil {
		var r *etcdserverpb.WatchResponse
		if r, err = receive(); err == nil {
			err = w.record(r)
		}
	}
	return err
}

func (w *putWatch) record(r *etcdserverpb.WatchResponse) error {
	now := time.Since(w.began)
	w.mu.Lock()
	defer w.mu.Unlock()
	if r.Canceled {
		return fmt.Errorf("the watch was canceled: %s", r.CancelReason)
	}
	if w.next == 0 {
		w.next = r.GetHeader().GetRevision() + 1
	}
	for _, event := range r.Events {
		var id time.Duration
		if _, err := fmt.Sscan(string(event.Kv.Value), &id); err != nil {
			return err
		}
		w.arrived[id], w.next = now, event.Kv.ModRevision+1
	}
	return nil
}

// await reports whether done, which it calls with the lock held, became true within endpointTimeout.
func (w *putWatch) await(ctx context.Context, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, endpointTimeout)
	defer cancel()
	err := until(ctx, "the watch", func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return done()
	})
	return err == nil
}

func (w *putWatch) missing() []time.Duration {
	return slices.DeleteFunc(slices.Clone(w.succeeded), func(id time.Duration) bool {
		_, ok := w.arrived[id]
		return ok
	})
}

// lags has a time for each put, so that neither a silent watch nor failing puts improve a percentile.
// A put without an event counts until it failed, or else until now.
func (w *putWatch) lags() (t timings) {
	ends := maps.Clone(w.failed)
	maps.Copy(ends, w.arrived)
	for id, at := range ends {
		t.took = append(t.took, milliseconds(at-id))
	}
	for _, id := range w.missing() {
		t.took, t.failed = append(t.took, milliseconds(time.Since(w.began)-id)), t.failed+1
	}
	slices.Sort(t.took)
	return t
}
