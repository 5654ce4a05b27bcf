package budget

import (
	"context"
	"math"
)

// trimBytes is the surplus at which a hold that still has responses returns memory. Smaller steps would contend for Budget.mu.
const trimBytes = 64 << 10

// SmallBytes returns the size up to which a response is small.
func (h *Hold) SmallBytes() int64 {
	if h == nil {
		return math.MaxInt64
	}
	return h.client.b.smallResponseBytes()
}

// Extend charges the response in the making with more bytes, and reports whether they are granted. It never waits. A large
// response needs no reservation while memory is plentiful, and may outgrow one while any is free.
func (h *Hold) Extend(bytes int64) bool {
	if h == nil {
		return true
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.built += bytes * h.copies
	if h.grow() {
		return true
	}
	h.built -= bytes * h.copies
	return false
}

// grow charges what the response in the making lacks.
func (h *Hold) grow() bool {
	b, lacking := h.client.b, h.lacking()
	if lacking <= 0 {
		return true
	}
	h.lockBudget()
	defer b.mu.Unlock()
	if h.built <= b.smallResponseBytes()*h.copies {
		// A read without a reservation can still wait for memory, so it leaves half to the calls that would be refused.
		lacking = max(lacking, h.small.bytes/2)
		if h.released || h.reserved == 0 && b.used[SmallRequests] > b.max[SmallRequests]/2 || !b.allowsSmall(h.client, SmallRequests, lacking) {
			return false
		}
		h.set(&h.small, SmallRequests, h.small.bytes+lacking)
		return true
	}
	lacking = max(lacking, trimBytes) + h.small.bytes // its beginning no longer counts as small
	// Refusal discards what was built, so the share of responses whose size is not known bounds the wasted work.
	if h.reserved == 0 && b.used[LargeResponses]+lacking > b.soft.maxBytes/8 {
		return false
	}
	if h.released || b.responses.first() != nil || !b.allowsLarge(LargeResponses, lacking) {
		return false
	}
	h.set(&h.large, LargeResponses, h.large.bytes+lacking)
	h.set(&h.small, h.small.use, 0)
	return true
}

// MaxBytes returns the size of the largest response that can be built.
func (h *Hold) MaxBytes() int64 {
	if h == nil {
		return math.MaxInt64
	}
	b := h.client.b
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.maxResponseBytes() / h.copies
}

// fits refuses a request or response that could not be held even if the member had nothing else to do.
func (b *Budget) fits(format string, bytes, copies int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	most := b.maxResponseBytes() / copies
	if bytes <= most {
		return nil
	}
	b.counts.TooLarge++
	return &TooLargeError{format: format, bytes: bytes, maxBytes: most}
}

// Reserve discards the response in the making, and returns when one of the given size may be built. Errors: *TooLargeError,
// ErrBusy and the context's.
func (h *Hold) Reserve(ctx context.Context, bytes int64) error {
	if h == nil {
		return nil
	}
	if err := h.client.b.fits(responseTooLarge, bytes, h.copies); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.built, h.reserved = 0, 0
	h.trim()
	b, reserved := h.client.b, bytes*h.copies
	if bytes > b.smallResponseBytes() || !h.takeSmall(&h.small, SmallRequests, reserved) {
		if err := h.takeLarge(ctx, &h.large, &b.responses, LargeResponses, reserved, nil); err != nil {
			return err
		}
	}
	h.reserved = reserved
	return nil
}

// Sending replaces the response in the making with the message that is handed to the transport, which reports it with Sent. The
// message exists already, so it is charged regardless of the limits. pieceBytes is the most that one Sent will report.
func (h *Hold) Sending(bytes, pieceBytes int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.unsent == 0 {
		h.stall.restart(pieceBytes)
	}
	h.built, h.reserved, h.unsent = 0, 0, h.unsent+bytes*h.copies
	switch lacking := h.lacking(); {
	case lacking <= 0:
		h.trim()
	case h.kind != Watch && bytes > h.SmallBytes():
		h.change(&h.large, LargeResponses, h.large.bytes+lacking)
	default:
		h.change(&h.small, kinds[h.kind].responses, h.small.bytes+lacking)
	}
}

// Sent reports that the transport has freed part of a message.
func (h *Hold) Sent(bytes int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unsent, h.sent = h.unsent-bytes*h.copies, h.sent+bytes*h.copies
	h.releaseSent()
	if !h.onCredit {
		h.stall.movedBytes += bytes
	}
	h.trim()
}

// lacking returns by how much the responses exceed what is charged for them. It requires mu.
func (h *Hold) lacking() int64 {
	unsent := max(h.unsent-h.sendingShared, 0) + h.sendingReferences
	return max(h.built, h.reserved) + h.queued + unsent - kinds[h.kind].freeBytes - h.small.bytes - h.large.bytes
}

// trim returns the memory that the responses no longer need. It requires mu.
func (h *Hold) trim() {
	if h.ended && h.unsent == 0 {
		h.release()
		return
	}
	charged := h.small.bytes + h.large.bytes
	surplus := min(-h.lacking(), charged)
	if h.released || surplus <= 0 || surplus < min(trimBytes, charged) {
		return
	}
	b, fromLarge := h.client.b, min(surplus, h.large.bytes)
	b.mu.Lock()
	defer b.unlock()
	h.set(&h.large, LargeResponses, h.large.bytes-fromLarge)
	h.set(&h.small, h.small.use, h.small.bytes-(surplus-fromLarge))
}
