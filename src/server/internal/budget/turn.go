package budget

import (
	"context"
	"time"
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
	if b.throttled.Load() {
		time.AfterFunc(throttlePause, b.passTurn)
	} else {
		b.passTurn()
	}
}

func (b *Budget) passTurn() {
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
