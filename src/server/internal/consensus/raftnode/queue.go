package raftnode

import "sync"

// queue is an unbounded FIFO queue between the core, which must never block, and one consumer that takes all items at once. Limits
// bounds its contents.
type queue[T any] struct {
	mu     sync.Mutex
	filled *sync.Cond
	items  []T
	closed bool
}

func (q *queue[T]) init() { q.filled = sync.NewCond(&q.mu) }

func (q *queue[T]) push(v T) {
	q.mu.Lock()
	q.items = append(q.items, v)
	q.mu.Unlock()
	q.filled.Signal()
}

// takeAll blocks until the queue has items and returns them all. reuse becomes the buffer for later items. Once the queue is
// closed, ok is false and the remaining items are discarded.
func (q *queue[T]) takeAll(reuse []T) (items []T, ok bool) {
	clear(reuse)
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) == 0 && !q.closed {
		q.filled.Wait()
	}
	if q.closed {
		return nil, false
	}
	items, q.items = q.items, reuse[:0]
	return items, true
}

func (q *queue[T]) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items)
}

func (q *queue[T]) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.filled.Broadcast()
}
