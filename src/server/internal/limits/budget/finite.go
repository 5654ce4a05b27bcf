package budget

import "slices"

// Lifetime says what it takes for a call to end.
type Lifetime uint8

// The lifetimes.
const (
	NeedsQuorum Lifetime = iota // may wait for other members
	Local                       // ends without them, as a backup does
	Endless                     // lasts as long as its client wants, as a watch does
)

// SetLifetime is called at most once, after Begin.
func (h *Hold) SetLifetime(l Lifetime) {
	if l == NeedsQuorum {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lockBudget()
	defer h.client.b.unlock()
	h.lifetime = l
}

// AddUncharged changes the number of finite calls that have no Hold.
func (b *Budget) AddUncharged(calls int64) { b.uncharged.Add(calls) }

// HasFiniteCalls reports whether any call that is not endless is receiving its request, running, or sending its response. Without
// a quorum, it omits the calls that may be waiting for one.
func (b *Budget) HasFiniteCalls(quorum bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return quorum && b.uncharged.Load() > 0 || slices.ContainsFunc(b.clients, func(c *Client) bool {
		return quorum && c.credits > c.freeCredits.Load() || slices.ContainsFunc(c.holds, func(h *Hold) bool {
			responding := h.small.bytes+h.large.bytes > 0
			return h.lifetime == Local || h.lifetime == NeedsQuorum && (quorum || responding)
		})
	})
}
