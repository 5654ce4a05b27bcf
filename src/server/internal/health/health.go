// Package health keeps the reasons why clients should not use this member: a stalled disk, corruption, shutdown. It also
// describes the connections to the peers, for a diagnosis.
package health

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"quoin.dev/server/corrupt"
)

// ErrDamaged means that the member found damage in its files, and is about to stop.
var ErrDamaged = errors.New("etcdserver: this member found disk damage and is stopping; use another endpoint")

// State is the health of one member.
type State struct {
	logger *zap.Logger

	trustMu sync.Mutex // serializes SetCorrupt; taken before mu
	trust   atomic.Pointer[trust]
	damaged atomic.Bool

	mu      sync.Mutex // guards the fields below
	reasons []error
	changed chan struct{} // closed and replaced on every change
}

// trust holds a context that is canceled when the member is found to be corrupt.
type trust struct {
	ctx    context.Context
	cancel context.CancelFunc
}

func newTrust() *trust {
	ctx, cancel := context.WithCancel(context.Background())
	return &trust{ctx, cancel}
}

// New returns a healthy State.
func New(logger *zap.Logger) *State {
	h := &State{logger: logger, changed: make(chan struct{})}
	h.trust.Store(newTrust())
	return h
}

// Set adds or removes a reason without logging it, and reports whether that changed anything.
func (h *State) Set(reason error, present bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	i := slices.Index(h.reasons, reason)
	if present == (i >= 0) {
		return false
	}
	if present {
		h.reasons = append(h.reasons, reason)
	} else {
		h.reasons = slices.Delete(h.reasons, i, i+1)
	}
	close(h.changed)
	h.changed = make(chan struct{})
	return true
}

// Reasons returns why the member is unhealthy, and a channel that is closed when that changes.
func (h *State) Reasons() (reasons []error, changed <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.reasons), h.changed
}

// report is like Set, but logs a change.
func (h *State) report(reason error, present bool) bool {
	if !h.Set(reason, present) {
		return false
	}
	if present {
		h.logger.Warn("readiness check failed", zap.Error(reason))
	} else {
		h.logger.Info("readiness check recovered", zap.String("reason", reason.Error()))
	}
	return true
}

// Trusted returns corrupt.ErrDiffers if the member's data differs from its peers' and must not be served. It takes no lock.
func (h *State) Trusted() error {
	if h.trust.Load().ctx.Err() != nil {
		return corrupt.ErrDiffers
	}
	return nil
}

// WhileTrusted returns a child of ctx that is canceled with corrupt.ErrDiffers when the member is found to be corrupt.
func (h *State) WhileTrusted(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(h.trust.Load().ctx, func() { cancel(corrupt.ErrDiffers) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// SetCorrupt takes the member out of service, or puts it back.
func (h *State) SetCorrupt(corrupted bool) {
	h.trustMu.Lock()
	defer h.trustMu.Unlock()
	switch {
	case corrupted:
		h.trust.Load().cancel()
	case h.Trusted() != nil:
		h.trust.Store(newTrust())
	}
	h.report(corrupt.ErrDiffers, corrupted)
}

// SetDamaged takes the member out of service until it stops.
func (h *State) SetDamaged() {
	h.damaged.Store(true)
	h.Set(ErrDamaged, true)
}

// Damaged reports whether SetDamaged was called. It takes no lock.
func (h *State) Damaged() bool { return h.damaged.Load() }
