package budget

import (
	"context"
	"time"
)

const (
	// minTurnBytes is the weight of a turn whose call has reserved less.
	minTurnBytes = 1 << 20
	// paceInterval is how long a scan runs between two pauses.
	paceInterval = 500 * time.Microsecond
)

// Turn returns when the call may run a long scan, and the function that ends the turn. Scans get at most half of the CPUs. Errors:
// ErrBusy and the context's.
func (h *Hold) Turn(ctx context.Context) (done func(), err error) {
	if h == nil {
		return func() {}, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	b := h.client.b
	b.mu.Lock()
	defer b.unlock()
	if b.freeTurns > 0 {
		b.freeTurns--
	} else if err := h.wait(ctx, &b.turns, max(h.reserved, minTurnBytes), 0); err != nil {
		return nil, err
	}
	return b.endTurn, nil
}

func (b *Budget) endTurn() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.turns.first() == nil {
		b.freeTurns++
	} else {
		b.turns.serve(nil)
	}
}

// Pace is called between the steps of a long scan, and pauses now and then. Go polls the network only when a processor is idle or
// every 10 ms, so without a pause small requests would wait that long to be noticed.
func (h *Hold) Pace() {
	if h == nil {
		return
	}
	switch now := time.Now(); {
	case h.pausedAt.IsZero():
		h.pausedAt = now
	case now.Sub(h.pausedAt) >= paceInterval:
		time.Sleep(time.Microsecond)
		h.pausedAt = time.Now()
	}
}
