package redirect

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"quoin.dev/pkg/testkit"
)

// requestTimeout exceeds the time that a member takes to notice a fault, so the writes that it has forwarded are still waiting then.
const requestTimeout = 6 * time.Second

// load puts a new key at a fixed rate and reads it back. It starts with two watches on each member.
type load struct {
	c       *cluster
	client  *countingClient
	stop    func() // waits for the requests in flight
	started atomic.Int64

	mu       sync.Mutex // guards the rest
	acked    map[string]int64
	latest   int64 // the highest revision in acked
	failures []failure
	watched  []*[]int64 // the revisions that each watch has received
}

type failure struct {
	began time.Time
	err   error
}

func (c *cluster) startLoad() *load {
	l := &load{c: c, client: connect(c.t, c.Members...), acked: map[string]int64{}}
	for _, m := range c.Members {
		c.connectVia(m, func(cl *countingClient) {
			l.watch(c.t.Context(), cl)
			l.watch(clientv3.WithRequireLeader(c.t.Context()), cl)
		})
	}
	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	l.stop = func() { cancel(); wg.Wait() }
	wg.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			wg.Go(l.request)
		}
	})
	l.run(20)
	return l
}

func (l *load) request() {
	key, began := fmt.Sprint("load/", l.started.Add(1)), time.Now()
	ctx, cancel := context.WithTimeout(l.c.t.Context(), requestTimeout)
	defer cancel()
	put, err := l.client.Put(ctx, key, "v")
	if err == nil {
		_, err = l.client.Get(ctx, key)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if put != nil {
		l.acked[key], l.latest = put.Header.Revision, max(l.latest, put.Header.Revision)
	}
	if err != nil {
		l.failures = append(l.failures, failure{began, err})
	}
}

func (l *load) watch(ctx context.Context, cl *countingClient) {
	events, revisions := cl.Watch(ctx, "load/", clientv3.WithPrefix()), new([]int64)
	l.watched = append(l.watched, revisions)
	go func() {
		for r := range events {
			l.mu.Lock()
			for _, e := range r.Events {
				*revisions = append(*revisions, e.Kv.ModRevision)
			}
			l.mu.Unlock()
		}
	}()
}

// run waits until n more requests have started.
func (l *load) run(n int64) {
	n += l.started.Load()
	testkit.WaitFor(l.c.t, "more requests have started", func() bool { return l.started.Load() >= n })
}

func (l *load) awaitWatches(revision int64) {
	l.c.t.Helper()
	testkit.WaitFor(l.c.t, fmt.Sprint("every watch has revision ", revision), func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return !slices.ContainsFunc(l.watched, func(w *[]int64) bool { return !slices.Contains(*w, revision) })
	})
}

// expectServed stops the load. All requests that began after a time must have succeeded, and no watch may be silent.
func (l *load) expectServed(after time.Time) {
	t := l.c.t
	t.Helper()
	l.stop()
	for _, f := range l.failures {
		if f.began.After(after) {
			t.Errorf("the request of %s failed: %v", f.began.Format(time.StampMilli), f.err)
		}
	}
	l.awaitWatches(l.latest)
}

// expectExactlyOnce compares the store with the acknowledged writes and with the events. The load must have stopped.
func (l *load) expectExactlyOnce() {
	t := l.c.t
	t.Helper()
	r, err := l.client.Get(within(t, time.Minute), "load/", clientv3.WithPrefix(), clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortAscend))
	must(t, err)
	var want []int64
	found := 0
	for _, kv := range r.Kvs {
		if kv.Version != 1 {
			t.Fatalf("the put of %s was applied %d times", kv.Key, kv.Version)
		}
		if l.acked[string(kv.Key)] == kv.ModRevision {
			found++
		}
		want = append(want, kv.ModRevision)
	}
	if found != len(l.acked) {
		t.Errorf("the store has %d of %d acknowledged writes", found, len(l.acked))
	}
	l.awaitWatches(slices.Max(want))
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.watched {
		if got := (*w)[:min(len(*w), len(want))]; !slices.Equal(got, want) { // a write that timed out may still follow
			t.Errorf("a watch received the revisions %v, want %v", got, want)
		}
	}
	t.Logf("%d puts, %d acknowledged, %d applied, %d failed requests, %v redirects",
		l.started.Load(), found, len(want), len(l.failures), redirects(t, l.c.Members...))
}
