package budget

import (
	"context"
	"time"
)

const (
	// paceInterval is how long a scan runs between two pauses.
	paceInterval = 500 * time.Microsecond
)

// Turn discards the response in the making, and returns when the call may run a long scan, with the function that ends the turn.
// Scans get at most half of the CPUs. Calls with a reservation get every other turn, because their memory is idle while they wait.
// Errors: ErrBusy and the context's.
func (h *Hold) Turn(ctx context.Context) (done func(), err error) {
	if h == nil {
		return func() {}, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.built = 0
	h.trim()
	b := h.client.b
	q := &b.turns[min(h.reserved, 1)]
	h.lockBudget()
	defer b.unlock()
	if b.freeTurns > 0 {
		b.freeTurns--
	} else if err := h.wait(ctx, q, 1, 0); err != nil {
		return nil, err
	}
	return b.endTurn, nil
}

func (b *Budget) endTurn() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for range b.turns {
		b.lastTurn = 1 - b.lastTurn
		if q := &b.turns[b.lastTurn]; q.first() != nil {
			q.serve(nil)
			return
		}
	}
	b.freeTurns++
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
