package budget

import (
	"container/heap"
	"math/bits"
)

// queue orders waiters by self-clocked fair queueing (Golestani, 1994): each flow is served at the same rate in bytes. The zero value
// is empty. Budget.mu guards it.
type queue struct {
	waiters byTag
	flows   map[flow]*backlog
	clock   int64 // the tag of the waiter that was served last
}

// flow is the waiters of one client whose sizes are within a factor of 16. A client's moderate reads thus pass its own huge ones.
type flow struct {
	client *Client
	size   int
}

// backlog is what a flow has in the queue.
type backlog struct {
	waiters int
	lastTag int64
}

// waiter is a call in a queue.
type waiter struct {
	flow    flow
	bytes   int64
	tag     int64
	index   int           // in queue.waiters; -1 once it has left
	served  chan struct{} // closed once outcome is set
	outcome error
}

func (q *queue) add(c *Client, bytes int64) *waiter {
	w := &waiter{flow: flow{c, bits.Len64(uint64(bytes)) / 4}, bytes: bytes, served: make(chan struct{})}
	ahead := q.flows[w.flow]
	if ahead == nil {
		if q.flows == nil {
			q.flows = map[flow]*backlog{}
		}
		ahead = new(backlog)
		q.flows[w.flow] = ahead
	}
	w.tag = max(q.clock, ahead.lastTag) + bytes
	ahead.waiters, ahead.lastTag = ahead.waiters+1, w.tag
	heap.Push(&q.waiters, w)
	return w
}

// promote moves a waiter ahead of all that have not been promoted.
func (q *queue) promote(w *waiter) {
	w.tag = q.clock - 1
	heap.Fix(&q.waiters, w.index)
}

// first returns the waiter that is next, or nil.
func (q *queue) first() *waiter {
	if len(q.waiters) == 0 {
		return nil
	}
	return q.waiters[0]
}

// serve removes the first waiter and tells it the outcome.
func (q *queue) serve(outcome error) {
	w := q.first()
	q.clock = max(q.clock, w.tag)
	q.remove(w)
	w.outcome = outcome
	close(w.served)
}

// remove reports whether w was still waiting.
func (q *queue) remove(w *waiter) bool {
	if w.index < 0 {
		return false
	}
	heap.Remove(&q.waiters, w.index)
	ahead := q.flows[w.flow]
	if ahead.waiters--; ahead.waiters == 0 {
		delete(q.flows, w.flow)
	}
	return true
}

// byTag implements heap.Interface.
type byTag []*waiter

func (h byTag) Len() int           { return len(h) }
func (h byTag) Less(i, j int) bool { return h[i].tag < h[j].tag }

func (h byTag) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *byTag) Push(x any) {
	w := x.(*waiter)
	w.index = len(*h)
	*h = append(*h, w)
}

func (h *byTag) Pop() any {
	last := len(*h) - 1
	w := (*h)[last]
	(*h)[last], *h, w.index = nil, (*h)[:last], -1
	return w
}
