package budget

import "context"

// A request is charged in up to three steps: for what arrives before it is admitted, for its length before it is read, and for what
// it decodes to before it is decoded. Each step replaces the charge of the one before.

// Receive admits a request of the given size, and calls read to read it. Errors: those of read and Admit.
//
// From a proxy, it reads first if there is memory for that. A proxy may stop forwarding all requests of a client while flow control holds
// back one of them, and the admitted ones would then never arrive.
func (h *Hold) Receive(ctx context.Context, sizeBytes int64, read func() error) error {
	fitsWindow := sizeBytes < int64(h.client.b.WindowBytes())/2 // earlier messages may have used part of it
	if fitsWindow || !h.client.proxy.Load() || !h.buffer(sizeBytes) {
		if err := h.Admit(ctx, sizeBytes); err != nil {
			return err
		}
		return read()
	}
	defer func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.change(&h.buffered, BufferedRequests, 0)
	}()
	if err := read(); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.admit(ctx, sizeBytes, nil)
}

// buffer charges a request that is not admitted yet, and reports whether that is granted.
func (h *Hold) buffer(bytes int64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	b := h.client.b
	h.lockBudget()
	defer b.mu.Unlock()
	level := b.waitAt - max(b.max[LargeRequests]-b.used[LargeRequests], 0) // leaves the memory that drains the buffer
	if h.released || b.total+bytes > level || !b.within(BufferedRequests, bytes, b.max[BufferedRequests], level) {
		return false
	}
	h.set(&h.buffered, BufferedRequests, bytes)
	return true
}

// Admit returns when a request of the given size may be read. It replaces the previous request of a stream. Errors: ErrBusy and the
// context's.
func (h *Hold) Admit(ctx context.Context, sizeBytes int64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.request.use == LargeRequests {
		h.change(&h.request, SmallRequests, 0) // the next request takes its place at the back of the queue
	}
	return h.admit(ctx, sizeBytes, func() int64 { return min(sizeBytes, int64(h.client.b.WindowBytes())) })
}

// Arriving charges more bytes of a request that is read before it is admitted. It never waits. Error: ErrBusy.
func (h *Hold) Arriving(bytes int64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	b := h.client.b
	h.lockBudget()
	defer b.mu.Unlock()
	alone := b.used[QueuedRequests] == h.request.bytes // --max-request-bytes bounds it
	switch {
	case h.released:
		return errReleased
	case !alone && h.request.bytes+bytes > kinds[h.kind].freeBytes && !b.allowsSmall(h.client, QueuedRequests, bytes):
		return b.refuse()
	}
	h.set(&h.request, QueuedRequests, h.request.bytes+bytes)
	return nil
}

// Decode returns when a request that has been read may be decoded, which adds expansionBytes to its size. Before it waits, it calls
// waiting, which must not block, and returns how much of the request stays in memory. Errors: *TooLargeError and those of Admit.
func (h *Hold) Decode(ctx context.Context, sizeBytes, expansionBytes int64, waiting func() int64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	sizeBytes += expansionBytes
	// An estimate that is a little low is not worth a second wait.
	if sizeBytes*requestCopies <= h.request.bytes+h.request.bytes/8+2*kinds[h.kind].freeBytes {
		return nil
	}
	if expansionBytes > smallRequestBytes { // --max-request-bytes bounds the rest
		if err := h.client.b.fits(requestTooLarge, expansionBytes, requestCopies); err != nil {
			return err
		}
	}
	return h.admit(ctx, sizeBytes, waiting)
}

// admit replaces the charge of the request. It requires mu.
func (h *Hold) admit(ctx context.Context, sizeBytes int64, waiting func() int64) error {
	if h.request.bytes > 0 {
		h.change(&h.request, h.request.use, 0)
	}
	b, bytes := h.client.b, sizeBytes*requestCopies
	if bytes <= kinds[h.kind].freeBytes || sizeBytes <= smallRequestBytes && h.takeSmall(&h.request, SmallRequests, bytes) {
		return nil
	}
	return h.takeLarge(ctx, &h.request, &b.requests, LargeRequests, bytes, waiting)
}
