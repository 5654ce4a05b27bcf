package base

import (
	"container/heap"
	"context"
	"sync"
	"sync/atomic"
)

// This file tracks the last applied log index and notifies callers that wait for one.

// AppliedIndex is the last applied log index. The zero value is ready to use.
type AppliedIndex struct {
	applied atomic.Uint64

	mu      sync.Mutex // guards waiting; never held while a callback runs
	waiting callbacks
}

// Load returns the index.
func (x *AppliedIndex) Load() uint64 { return x.applied.Load() }

// After calls f once index is applied: immediately if it already is, otherwise from Advance. cancel unregisters f.
func (x *AppliedIndex) After(index uint64, f func()) (cancel func()) {
	x.mu.Lock()
	if x.applied.Load() >= index {
		x.mu.Unlock()
		f()
		return func() {}
	}
	c := &callback{index: index, f: f}
	heap.Push(&x.waiting, c)
	x.mu.Unlock()
	return func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		if c.at >= 0 {
			heap.Remove(&x.waiting, c.at)
		}
	}
}

// Await waits until index is applied. Errors: errs.ErrStopped and that of ctx.
func (x *AppliedIndex) Await(ctx context.Context, stopper *Stopper, index uint64) error {
	done := make(chan struct{})
	cancel := x.After(index, func() { close(done) })
	defer cancel() // the index may come from a client's token, and never be reached
	return stopper.Await(ctx, done)
}

// Advance sets the index and runs the callbacks that are due. Only the applier calls it.
func (x *AppliedIndex) Advance(index uint64) {
	x.mu.Lock()
	x.applied.Store(index)
	var ready []func()
	for len(x.waiting) > 0 && x.waiting[0].index <= index {
		ready = append(ready, heap.Pop(&x.waiting).(*callback).f)
	}
	x.mu.Unlock()
	for _, f := range ready {
		f()
	}
}

type callback struct {
	index uint64
	f     func()
	at    int // position in the heap, -1 once removed
}

// callbacks is a heap with the lowest index first.
type callbacks []*callback

func (c callbacks) Len() int { return len(c) }

func (c callbacks) Less(i, j int) bool { return c[i].index < c[j].index }

func (c callbacks) Swap(i, j int) {
	c[i], c[j] = c[j], c[i]
	c[i].at, c[j].at = i, j
}

func (c *callbacks) Push(x any) {
	x.(*callback).at = len(*c)
	*c = append(*c, x.(*callback))
}

func (c *callbacks) Pop() any {
	old := *c
	last := old[len(old)-1]
	last.at = -1
	old[len(old)-1] = nil
	*c = old[:len(old)-1]
	return last
}
