package budget

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"
)

// A call is stalled while its client has moved less than progressBytes of a request or response.
const (
	progressBytes = 256 << 10
	sweepInterval = time.Second
	// shortSweeps is how long a stalled call may keep memory that others lack.
	shortSweeps = 5
	// maxSharingOut bounds how much longer unread responses may last on a busy connection. They can hold far more than requests.
	maxSharingOut = 8
	// warnInterval is the least time between two warnings.
	warnInterval = 10 * time.Second
)

// Direction says which way data moves on a connection.
type Direction uint8

// The directions.
const (
	In Direction = iota
	Out
	directions
)

// Moved reports traffic on the connection.
func (c *Client) Moved(d Direction, bytes int) { c.movedBytes[d].Add(int64(bytes)) }

// stall tracks how long a call has waited for its client.
type stall struct {
	blocked    bool      // between Hold.Block and Hold.Unblock
	direction  Direction // in which it is blocked
	relayed    bool      // unsent responses wait for the relay, not for the client
	movedBytes int64
	sweeps     float64
}

// restart allows more time if progress only shows after pieceBytes.
func (s *stall) restart(pieceBytes int64) {
	s.movedBytes, s.sweeps = 0, -float64(pieceBytes/progressBytes)
}

// Block reports that the call waits for its client to send or read the given number of bytes, until Unblock.
func (h *Hold) Block(d Direction, bytes int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.onCredit {
		h.lockBudget()
		h.client.b.mu.Unlock()
	}
	h.stall.blocked, h.stall.direction = true, d
	h.stall.restart(bytes)
}

// Unblock ends Block.
func (h *Hold) Unblock() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stall.blocked = false
}

// Run samples the resident memory and resets stalled calls, until ctx is done.
func (b *Budget) Run(ctx context.Context) {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	var reported Counts
	var reportedAt time.Time
	for now := time.Now(); ; {
		b.sweep(now)
		if now.Sub(reportedAt) >= warnInterval && b.warn(&reported) {
			reportedAt = now
		}
		select {
		case <-ctx.Done():
			return
		case now = <-ticker.C:
		}
	}
}

func (b *Budget) sweep(now time.Time) {
	var resident int64
	if b.o.Resident != nil {
		resident = b.o.Resident()
	}
	b.mu.Lock()
	b.setResident(resident)
	short := b.short
	if b.short = [Uses]bool{}; short != b.short {
		b.shortAt = now
	}
	clients := slices.Clone(b.clients)
	holds := make([][]*Hold, len(clients))
	for i, c := range clients {
		holds[i] = slices.Clone(c.holds)
		if returned := c.freeCredits.Swap(0); returned > 0 && !c.closed {
			c.addCredits(-returned)
		}
	}
	b.unlock() // those that still wait record their shortage again

	for i, c := range clients {
		c.resetStalled(holds[i], short)
	}
}

// resetStalled counts one sweep for the calls that wait for the client. The calls of a busy connection share it, so they share the
// sweep too.
func (c *Client) resetStalled(holds []*Hold, short [Uses]bool) {
	var waiting [directions][]*Hold
	for _, h := range holds {
		h.mu.Lock()
		if d, waits := h.waitsForClient(); waits {
			waiting[d] = append(waiting[d], h)
		}
		h.mu.Unlock()
	}
	for d, calls := range waiting {
		sharing := 0
		if c.movedBytes[d].Swap(0) >= progressBytes/shortSweeps {
			if sharing = len(calls); Direction(d) == Out {
				sharing = min(sharing, maxSharingOut)
			}
		}
		for _, h := range calls {
			if h.overdue(sharing, short) {
				c.b.reset(h)
			}
		}
	}
}

// waitsForClient requires mu.
func (h *Hold) waitsForClient() (d Direction, waits bool) {
	if h.stall.blocked {
		return h.stall.direction, !h.released
	}
	return Out, !h.released && h.unsent > 0 && !h.stall.relayed
}

// reset aborts a stalled call. If that was tried before, the transport cannot even tell the client, so it closes the connection.
func (b *Budget) reset(h *Hold) {
	if h.wasReset {
		if conn := h.client.conn; conn != nil {
			go conn.Close() // TLS may block while it says goodbye
		}
		h.Release()
		return
	}
	h.wasReset = true
	h.resetter.Reset()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.counts.Reset++
	b.lastReset = h.client.Addr()
}

// overdue counts a sweep, and reports whether the call is to be reset. sharing is 0 if the connection is quiet.
func (h *Hold) overdue(sharing int, short [Uses]bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &h.stall
	if _, waits := h.waitsForClient(); !waits {
		return false
	}
	if s.movedBytes >= progressBytes {
		s.movedBytes, s.sweeps = 0, min(s.sweeps, 0)
		return false
	}
	if s.sweeps < 0 {
		sharing *= shortSweeps // a long piece may move at the lowest rate
	}
	s.sweeps += 1 / float64(max(sharing, 1))
	for _, c := range [...]charge{h.request, h.buffered, h.small, h.large, h.call} {
		if c.bytes > 0 && short[c.use] && s.sweeps > shortSweeps {
			s.restart(0)
			return true
		}
	}
	return false
}

// warn logs what happened since the counts that were reported last, and reports whether there was anything.
func (b *Budget) warn(reported *Counts) bool {
	b.mu.Lock()
	now, lastReset, limitBytes := b.counts, b.lastReset, b.limitBytes
	b.mu.Unlock()
	refused, tooLarge, reset := now.Refused-reported.Refused, now.TooLarge-reported.TooLarge, now.Reset-reported.Reset
	*reported = now
	if refused+tooLarge > 0 {
		b.o.Logger.Warn("refused requests for lack of memory; run `quoinctl top` to find the heaviest clients",
			zap.Uint64("count", refused+tooLarge), zap.Uint64("too-large", tooLarge), zap.Int64("memory-budget-bytes", limitBytes))
	}
	if reset > 0 {
		b.o.Logger.Warn("reset calls that held memory while their clients did not read or send",
			zap.Uint64("count", reset), zap.Stringer("last-remote", lastReset))
	}
	return refused+tooLarge+reset > 0
}
