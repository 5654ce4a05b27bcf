package upstream

import (
	"context"
	"sync"
	"time"
)

// This file coalesces identical calls to the cluster without returning stale results.
//
// The cluster may have served an in-flight call before it acknowledged a write that a new caller knows of. New callers therefore
// do not join the call in flight. They all share the next one.

// maxQueueDelay is how long the next call waits for the previous one, which may hang.
const maxQueueDelay = 100 * time.Millisecond

// Group coalesces calls of one kind. The zero value is ready to use. All callers of a key must be authorized to see the same
// result.
type Group[K comparable, V any] struct {
	mu   sync.Mutex
	keys map[K]*keyState[V]
}

// keyState tracks the calls for one key.
type keyState[V any] struct {
	active int      // calls in flight
	next   *Call[V] // not sent yet; nil if nobody waits
}

// Call is one call to the cluster, shared by all callers that arrived before it was sent.
type Call[V any] struct {
	run         func(context.Context) (V, error)
	ctx         context.Context // canceled when the last waiter leaves
	cancel      context.CancelFunc
	launchTimer *time.Timer

	waiting int // guarded by Group.mu

	done  chan struct{} // closed once value and err are set
	value V
	err   error
}

// Do returns the result of run, which must not depend on the caller. The first caller of a key runs it with its own context.
// Callers that arrive meanwhile share one call. Its context has the values of the first of them and is canceled when all have
// left.
func (g *Group[K, V]) Do(ctx context.Context, key K, run func(context.Context) (V, error)) (V, error) {
	g.mu.Lock()
	f := g.keys[key]
	if f == nil {
		g.add(key)
		g.mu.Unlock()
		defer g.finish(key)
		return run(ctx)
	}
	c := g.join(ctx, key, f, run)
	g.mu.Unlock()
	select {
	case <-c.done:
		return c.value, c.err
	case <-ctx.Done():
		g.Leave(c)
		var none V
		return none, ctx.Err()
	}
}

// Start is the non-blocking form of Do. The caller waits on Done, or calls Leave to abandon the call.
func (g *Group[K, V]) Start(ctx context.Context, key K, run func(context.Context) (V, error)) *Call[V] {
	g.mu.Lock()
	defer g.mu.Unlock()
	if f := g.keys[key]; f != nil {
		return g.join(ctx, key, f, run)
	}
	c := newCall(ctx, run)
	c.waiting = 1
	g.launch(key, g.add(key), c)
	return c
}

// Done is closed when there is a result.
func (c *Call[V]) Done() <-chan struct{} { return c.done }

// After calls f in its own goroutine once the result is ready or all waiters have left.
func (c *Call[V]) After(f func()) { context.AfterFunc(c.ctx, f) }

// Result returns the result. Call it only after Done is closed.
func (c *Call[V]) Result() (V, error) { return c.value, c.err }

// Leave stops waiting for a call. It cancels the call if no waiter remains.
func (g *Group[K, V]) Leave(c *Call[V]) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c.waiting--; c.waiting == 0 {
		c.cancel()
	}
}

func newCall[V any](ctx context.Context, run func(context.Context) (V, error)) *Call[V] {
	c := &Call[V]{run: run, done: make(chan struct{})}
	c.ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	return c
}

func (g *Group[K, V]) add(key K) *keyState[V] {
	if g.keys == nil {
		g.keys = map[K]*keyState[V]{}
	}
	f := &keyState[V]{active: 1}
	g.keys[key] = f
	return f
}

// join returns the next call of a key; g.mu is held. It replaces a call that all waiters have left, since that call is canceled.
func (g *Group[K, V]) join(ctx context.Context, key K, f *keyState[V], run func(context.Context) (V, error)) *Call[V] {
	if f.next == nil || f.next.waiting == 0 {
		if f.next != nil {
			f.next.launchTimer.Stop()
		}
		c := newCall(ctx, run)
		c.launchTimer = time.AfterFunc(maxQueueDelay, func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			if f.next == c {
				f.active++
				g.launch(key, f, c)
			}
		})
		f.next = c
	}
	f.next.waiting++
	return f.next
}

// launch sends a call that f.active counts already; g.mu is held.
func (g *Group[K, V]) launch(key K, f *keyState[V], c *Call[V]) {
	f.next = nil
	go func() {
		defer g.finish(key)
		defer c.cancel()
		c.value, c.err = c.run(c.ctx)
		close(c.done)
	}()
}

// finish ends one call of a key, and sends the next one.
func (g *Group[K, V]) finish(key K) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f := g.keys[key]
	if c := f.next; c != nil {
		c.launchTimer.Stop()
		if c.waiting > 0 {
			g.launch(key, f, c)
			return
		}
		f.next = nil
	}
	if f.active--; f.active == 0 {
		delete(g.keys, key)
	}
}
