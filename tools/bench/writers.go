package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/sleep"
)

const (
	writerCount    = 12
	steadyInterval = 2 * time.Millisecond
	// writerPause lies between two puts of one writer: the cluster shall be busy, and not out of breath.
	writerPause = 5 * time.Millisecond
	// putTimeout is how long a put may take before its writer goes on with another member. What became of it is not known, so
	// it does not count.
	putTimeout    = 500 * time.Millisecond
	writerKeys    = 10_000
	writtenBytes  = 256
	enoughPuts    = 300 // that many in a row show that a cluster is well
	writerTimeout = time.Minute
)

// gauge finds the longest time between two successes.
type gauge struct {
	mu      sync.Mutex // guards the rest
	count   int
	last    time.Time
	longest time.Duration
}

// succeed takes a success. Many may come at once, so the time is taken under the lock.
func (g *gauge) succeed(now func() time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	at := now()
	if g.count > 0 {
		g.longest = max(g.longest, at.Sub(g.last))
	}
	g.count, g.last = g.count+1, at
}

// forget begins anew; the time that runs since the last success still counts.
func (g *gauge) forget() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.longest = 0
}

func (g *gauge) read() (count int, longest time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.count, g.longest
}

// writers put to all members of a group.
type writers struct {
	gauge gauge
	group sync.WaitGroup
	end   context.CancelFunc
}

func startWriters(ctx context.Context, nodes []*node) *writers {
	w := &writers{}
	ctx, w.end = context.WithCancel(ctx)
	for i := range writerCount {
		w.group.Go(func() { w.run(ctx, nodes, i) })
	}
	return w
}

// startSteadyWriters sends a put every steadyInterval, to the members in turn, without waiting for earlier ones. A gap then ends when
// the cluster can write again, not when a writer's timeout happens to expire. putTimeout bounds the puts in flight.
func startSteadyWriters(ctx context.Context, nodes []*node) *writers {
	w := &writers{}
	ctx, w.end = context.WithCancel(ctx)
	w.group.Go(func() {
		for n := 0; sleep.For(ctx, steadyInterval) == nil; n++ {
			w.group.Go(func() { w.put(ctx, nodes[n%len(nodes)], n) })
		}
	})
	return w
}

// put writes the n-th key and reports whether that succeeded.
func (w *writers) put(ctx context.Context, to *node, n int) bool {
	ctx, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	_, err := to.kv.Put(ctx, &etcdserverpb.PutRequest{Key: fmt.Appendf(nil, "outage/%08d", n%writerKeys), Value: make([]byte, writtenBytes)})
	if err == nil {
		w.gauge.succeed(time.Now)
	}
	return err == nil
}

// run puts to the i-th member for as long as that goes well, and then to the next one.
func (w *writers) run(ctx context.Context, nodes []*node, i int) {
	for at, n := i, i; ctx.Err() == nil; n += writerCount {
		if !w.put(ctx, nodes[at%len(nodes)], n) {
			at++
		}
		// An end of the context is what the loop looks for.
		_ = sleep.For(ctx, writerPause)
	}
}

func (w *writers) stop() {
	w.end()
	w.group.Wait()
}

// enough waits for some more puts that go well.
func (w *writers) enough(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, writerTimeout, fmt.Errorf("the cluster did not take %d puts within %v", enoughPuts, writerTimeout))
	defer cancel()
	before, _ := w.gauge.read()
	for {
		if count, _ := w.gauge.read(); count >= before+enoughPuts {
			return nil
		}
		if err := sleep.For(ctx, groupPoll); err != nil {
			return context.Cause(ctx)
		}
	}
}
