package budget

import (
	"context"
	"sync"
	"time"
)

// Kind is the kind of a call.
type Kind uint8

// The kinds.
const (
	Unary Kind = iota
	Stream
	Watch
)

// kinds says how each kind of call is charged.
var kinds = [...]struct {
	call, responses Use
	// bytes covers the goroutines and the transport's state. It includes freeBytes for requests and for responses, so that most
	// calls take Budget.mu only to begin and to end.
	bytes, freeBytes int64
}{
	Unary:  {SmallRequests, SmallRequests, 8 << 10, 4 << 10},
	Stream: {Connections, SmallRequests, 12 << 10, 4 << 10},
	Watch:  {Connections, WatchEvents, 20 << 10, 8 << 10},
}

// Resetter aborts a call, so that the transport frees what it holds for it. Reset must not block.
type Resetter interface{ Reset() }

// charge is memory that a hold has for one purpose.
type charge struct {
	use   Use
	bytes int64
}

// Hold is the memory of one call. Client.Begin initializes it. The methods that handlers use accept a nil Hold, which has no limits.
type Hold struct {
	client *Client
	copies int64 // how often a response is in memory

	// mu guards this group, which begins with what every call uses. Changing a charge requires Budget.mu as well. Until the hold is
	// released:
	//
	//	max(built, reserved) + queued + unsent - sendingShared + sendingReferences ≤ freeBytes + small.bytes + large.bytes
	mu                  sync.Mutex
	kind                Kind
	onCredit            bool // see credit.go
	ended, released     bool
	unsent, sent        int64  // of what was handed to the transport
	built, reserved     int64  // of the response in the making
	queued              int64  // watch events, without the shared ones
	sendingShared       int64  // the sum over sending
	sendingReferences   int64  // ReferenceBytes for each event in sending
	small, large        charge // for responses
	call, request, kept charge
	buffered            charge
	peakBytes           int64
	waited              time.Duration
	stall               stall
	queuedShared        int64
	sending             []sendingEvents // oldest first

	resetter Resetter
	index    int      // in Client.holds; Budget.mu guards it
	lifetime Lifetime // Budget.mu guards it
	spare    bool     // see spareStreams; Budget.mu guards it
	wasReset bool     // belongs to Budget.Run
}

// Begin starts a call, which the caller must End. Error: ErrBusy.
func (c *Client) Begin(h *Hold, kind Kind, r Resetter) error {
	h.client, h.kind, h.resetter, h.copies = c, kind, r, max(h.copies, 1)
	k, b := &kinds[kind], c.b
	if h.onCredit = kind == Unary && c.takeCredit(); h.onCredit {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.closed {
		return errReleased
	}
	if h.onCredit = kind == Unary && c.buyCredits(); h.onCredit {
		return nil
	}
	use, bytes := k.call, k.bytes
	if use == SmallRequests && !b.allowsSmall(c, use, bytes) {
		if b.exceeds(lastingCallBytes, b.waitAt) { // the rest is for the small calls of other clients
			return b.refuse()
		}
		use, bytes = Connections, lastingCallBytes
	}
	if use == Connections && !b.allowsLasting(c, bytes) {
		if h.spare = kind == Stream && c.takeSpareStream(); !h.spare {
			return b.refuse()
		}
	}
	c.link(h)
	h.set(&h.call, use, bytes)
	return nil
}

// End ends the call. What the transport has not sent yet stays charged until it has.
func (h *Hold) End() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ended, h.built, h.reserved, h.queued = true, 0, 0, 0
	if h.request.bytes > 0 {
		h.change(&h.request, h.request.use, 0)
	}
	h.trim()
}

// Release ends the call and returns all of its memory at once. Later calls of other methods charge nothing.
func (h *Hold) Release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.release()
}

// Cost returns the most memory that the call has held, and how long it has waited in queues.
func (h *Hold) Cost() (peakBytes int64, waited time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return max(h.peakBytes, kinds[h.kind].bytes), h.waited
}

// Park counts a call that may wait for other calls, such as a lock's waiter, among the connections. It then leaves the memory for
// requests to those that it waits for. Error: ErrBusy.
func (h *Hold) Park() error {
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	b := h.client.b
	h.lockBudget()
	defer b.unlock()
	switch {
	case h.released:
		return errReleased
	case (h.call.use != Connections || h.request.use != Connections) && !b.allowsLasting(h.client, lastingCallBytes+h.request.bytes):
		return b.refuse()
	}
	h.set(&h.call, Connections, lastingCallBytes)
	h.set(&h.request, Connections, h.request.bytes)
	return nil
}

// Keep charges memory that lasts until the end of the call, such as a watcher, and reports whether it is granted. A negative size
// returns it earlier.
func (h *Hold) Keep(bytes int64) bool {
	if h == nil {
		return true
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if bytes < 0 {
		h.change(&h.kept, Connections, h.kept.bytes+bytes)
		return true
	}
	return h.takeSmall(&h.kept, Connections, bytes)
}

// The remaining methods require mu.

// set requires Budget.mu as well.
func (h *Hold) set(c *charge, u Use, bytes int64) {
	if c.bytes != 0 {
		h.client.b.add(h.client, c.use, -c.bytes)
	}
	if *c = (charge{u, bytes}); bytes != 0 {
		h.client.b.add(h.client, u, bytes)
		h.peakBytes = max(h.peakBytes, h.call.bytes+h.request.bytes+h.kept.bytes+h.small.bytes+h.large.bytes)
	}
}

// change sets a charge regardless of the limits.
func (h *Hold) change(c *charge, u Use, bytes int64) {
	h.lockBudget()
	defer h.client.b.unlock()
	if !h.released {
		h.set(c, u, bytes)
	}
}

// takeSmall adds to a charge if the client's share allows it.
func (h *Hold) takeSmall(c *charge, u Use, bytes int64) bool {
	b := h.client.b
	h.lockBudget()
	defer b.mu.Unlock()
	if h.released || !b.allowsSmall(h.client, u, bytes) {
		return false
	}
	h.set(c, u, c.bytes+bytes)
	return true
}

// takeLarge adds to a charge when q grants it. waiting, if not nil, returns what the call holds while it waits.
func (h *Hold) takeLarge(ctx context.Context, c *charge, q *queue, u Use, bytes int64, waiting func() int64) error {
	b := h.client.b
	h.lockBudget()
	defer b.unlock()
	if q.first() != nil || !b.allowsNext(u, bytes) {
		arrivedBytes := int64(0)
		if waiting != nil {
			arrivedBytes = waiting()
		}
		if err := h.wait(ctx, q, bytes, arrivedBytes); err != nil {
			return err
		}
		b.add(h.client, u, -bytes) // the grant becomes part of the charge
	}
	if h.released {
		return errReleased
	}
	h.set(c, u, c.bytes+bytes)
	return nil
}

// wait returns nil when q has served the call. It requires Budget.mu as well, and releases both locks while it waits.
func (h *Hold) wait(ctx context.Context, q *queue, bytes, arrivedBytes int64) error {
	b, k := h.client.b, &kinds[h.kind]
	switch {
	case h.released:
		return errReleased
	case h.call.use != QueuedRequests && !b.allowsSmall(h.client, QueuedRequests, k.bytes+arrivedBytes):
		return b.refuse()
	}
	// The call no longer counts against the small requests of its client.
	h.set(&h.call, QueuedRequests, k.bytes+arrivedBytes)
	w := q.add(h.client, bytes)
	if q == &b.requests && h.request.use == LargeRequests {
		q.promote(w) // it has been read; otherwise the requests behind it would all be read too before any ends
	}
	b.counts.Queued++
	b.unlock()
	h.mu.Unlock()

	begun := time.Now()
	select {
	case <-w.served:
	case <-ctx.Done():
	}

	h.mu.Lock()
	b.mu.Lock()
	h.waited += time.Since(begun)
	switch {
	case h.released:
	case h.kind == Unary:
		h.set(&h.call, QueuedRequests, k.bytes)
	default:
		h.set(&h.call, k.call, k.bytes)
	}
	if q.remove(w) {
		return ctx.Err()
	}
	return w.outcome
}

func (h *Hold) release() {
	if h.released {
		return
	}
	if h.released = true; h.onCredit {
		h.onCredit = false
		h.client.freeCredits.Add(1)
		return
	}
	h.releaseSent()
	b := h.client.b
	b.mu.Lock()
	defer b.unlock()
	for _, c := range [...]*charge{&h.call, &h.request, &h.kept, &h.buffered, &h.small, &h.large} {
		h.set(c, c.use, 0)
	}
	h.client.unlink(h)
}
