package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/pkg/sleep"
)

// fakeEndpoint takes 10 ms for a put. Its faults last from the first second to the eighth.
type fakeEndpoint struct {
	hangs, endsWatches bool
	silent             bool // also after that
	began              time.Time

	mu     sync.Mutex // guards events
	events []*mvccpb.Event
}

func (e *fakeEndpoint) faulty() bool {
	return time.Since(e.began) >= time.Second && time.Since(e.began) < 8*time.Second
}

func (e *fakeEndpoint) get(ctx context.Context, _ *etcdserverpb.RangeRequest) error {
	if e.hangs && e.faulty() {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (e *fakeEndpoint) put(ctx context.Context, r *etcdserverpb.PutRequest) error {
	if err := errors.Join(e.get(ctx, nil), sleep.For(ctx, 10*time.Millisecond)); err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.silent || time.Since(e.began) < time.Second {
		e.events = append(e.events, &mvccpb.Event{Kv: &mvccpb.KeyValue{Value: r.Value, ModRevision: int64(len(e.events) + 1)}})
	}
	return nil
}

func (e *fakeEndpoint) watch(ctx context.Context, r *etcdserverpb.WatchRequest) (func() (*etcdserverpb.WatchResponse, error), error) {
	sent := max(r.GetCreateRequest().StartRevision-1, 0)
	return func() (*etcdserverpb.WatchResponse, error) {
		err := sleep.For(ctx, time.Millisecond)
		if e.endsWatches && e.faulty() {
			return &etcdserverpb.WatchResponse{Canceled: true}, nil
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		events := e.events[sent:]
		sent += int64(len(events))
		return &etcdserverpb.WatchResponse{Events: events}, err
	}, nil
}

func TestEndpointLoadHidesNoFault(t *testing.T) {
	type bounds map[metric][2]float64
	for name, test := range map[string]struct {
		endpoint *fakeEndpoint
		want     bounds
	}{
		"healthy": {&fakeEndpoint{}, bounds{
			metricFailed: {0, 0}, metricMax: {10, 10}, metricGetMax: {0, 0}, metricLagMax: {10, 11}, metricMissedEvents: {0, 0}, metricEndedWatches: {0, 0},
		}},
		"requests hang": {&fakeEndpoint{hangs: true}, bounds{
			metricFailed: {700, 700}, metricP99: {5000, 5000}, metricGetP99: {5000, 5000}, metricLagP99: {5000, 5000}, metricMissedEvents: {0, 0},
		}},
		"the watch is silent": {&fakeEndpoint{silent: true}, bounds{metricFailed: {0, 0}, metricMissedEvents: {450, 451}, metricLagP99: {13_000, 14_100}}},
		"the watch ends":      {&fakeEndpoint{endsWatches: true}, bounds{metricEndedWatches: {69, 71}, metricMissedEvents: {0, 0}, metricLagMax: {6900, 7200}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			test.endpoint.began = time.Now()
			r, err := loadEndpoint(t.Context(), test.endpoint, paced{50, 256}, func() error { return sleep.For(t.Context(), 9990*time.Millisecond) })
			v := values{}
			r.addTo(v)
			if err != nil || v[metricRequests] != 1000 {
				t.Errorf("%s: %v requests, %v", name, v[metricRequests], err)
			}
			for m, want := range test.want {
				if v[m] < want[0] || v[m] > want[1] {
					t.Errorf("%s: %s is %v, want %v to %v", name, m, v[m], want[0], want[1])
				}
			}
		})
	}
}

// fakeFreezer records the seconds at which it is frozen and thawed.
type fakeFreezer struct {
	began   time.Time
	changes []float64
}

func (f *fakeFreezer) Freeze() error {
	f.changes = append(f.changes, time.Since(f.began).Seconds())
	return nil
}

func (f *fakeFreezer) Thaw() error {
	if len(f.changes)%2 == 1 {
		f.changes = append(f.changes, time.Since(f.began).Seconds())
	}
	return nil
}

func TestFreezeBetweenAlwaysThaws(t *testing.T) {
	for timeout, want := range map[time.Duration][]float64{time.Minute: {1, 3, 11, 13}, 2 * time.Second: {1, 2}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			disk := &fakeFreezer{began: time.Now()}
			err := freezeBetween(ctx, disk, time.Second, 2*time.Second, 8*time.Second, 2*time.Second, 7*time.Second)
			if !slices.Equal(disk.changes, want) || !errors.Is(err, ctx.Err()) {
				t.Errorf("timeout %v: changes at %v, %v", timeout, disk.changes, err)
			}
		})
	}
}
