// Package health decides what a member may do. Detectors report conditions with their evidence, and one table maps conditions to
// actions. The package also detects a stalled disk, and describes the connections to the peers.
package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"quoin.dev/server/corrupt"
)

// ErrDamaged means that the member found damage in its files, and is about to stop.
var ErrDamaged = errors.New("etcdserver: this member found disk damage and is stopping; use another endpoint")

// State holds the conditions of one member. Reading takes no lock.
type State struct {
	logger  *zap.Logger
	mu      sync.Mutex // serializes changes
	current atomic.Pointer[findings]
}

// findings is an immutable version of a State.
type findings struct {
	reasons [Conditions]error // nil if the condition does not hold
	changed chan struct{}     // closed when the version is replaced
	// serving is canceled while ServeKeys is denied.
	serving     context.Context
	stopServing context.CancelCauseFunc
}

func (f *findings) check(a Action) error {
	for c := range Conditions {
		if f.reasons[c] != nil && !c.Allows(a) {
			return f.reasons[c]
		}
	}
	return nil
}

// New returns a healthy State.
func New(logger *zap.Logger) *State {
	h, f := &State{logger: logger}, &findings{changed: make(chan struct{})}
	f.serving, f.stopServing = context.WithCancelCause(context.Background())
	h.current.Store(f)
	return h
}

// Set reports a condition with its evidence, or ends it if reason is nil. In the same step it ends the conditions that c replaces.
// It returns whether anything changed.
func (h *State) Set(c Condition, reason error, replaces ...Condition) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	last := h.current.Load()
	reasons := last.reasons
	for _, other := range replaces {
		reasons[other] = nil
	}
	reasons[c] = reason
	if slices.EqualFunc(reasons[:], last.reasons[:], func(a, b error) bool { return a == b || fmt.Sprint(a) == fmt.Sprint(b) }) {
		return false
	}
	next := *last
	next.reasons, next.changed = reasons, make(chan struct{})
	if err := next.check(ServeKeys); err != nil {
		next.stopServing(err)
	} else if next.serving.Err() != nil {
		next.serving, next.stopServing = context.WithCancelCause(context.Background())
	}
	h.current.Store(&next)
	close(last.changed)
	return true
}

// report is Set for a condition whose reason is always the same. It logs a change.
func (h *State) report(c Condition, reason error, present bool, replaces ...Condition) {
	switch {
	case present && h.Set(c, reason, replaces...):
		h.logger.Warn("readiness check failed", zap.Error(reason))
	case !present && h.Set(c, nil, replaces...):
		h.logger.Info("readiness check recovered", zap.String("reason", reason.Error()))
	}
}

// SetCorrupt starts or ends the condition Differs.
func (h *State) SetCorrupt(corrupted bool) { h.report(Differs, corrupt.ErrDiffers, corrupted) }

// SetDamaged starts the condition Damaged, which lasts until the member stops.
func (h *State) SetDamaged() { h.Set(Damaged, ErrDamaged) }

// Check returns why the member may not take an action, or nil.
func (h *State) Check(a Action) error { return h.current.Load().check(a) }

// Reason returns the evidence for a condition, or nil if it does not hold.
func (h *State) Reason(c Condition) error { return h.current.Load().reasons[c] }

// Reasons returns why the member is not ready, and a channel that is closed when that changes.
func (h *State) Reasons() (reasons []error, changed <-chan struct{}) {
	f := h.current.Load()
	for c := range Conditions {
		if f.reasons[c] != nil && !c.Allows(Ready) {
			reasons = append(reasons, f.reasons[c])
		}
	}
	return reasons, f.changed
}

// Codes returns every code, and whether a condition with that code holds.
func (h *State) Codes() map[string]bool {
	f, codes := h.current.Load(), map[string]bool{}
	for c := range Conditions {
		codes[c.Code()] = codes[c.Code()] || f.reasons[c] != nil
	}
	return codes
}

// WhileServing returns a child of ctx that is canceled, with the reason, when ServeKeys is denied.
func (h *State) WhileServing(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	serving := h.current.Load().serving
	stop := context.AfterFunc(serving, func() { cancel(context.Cause(serving)) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}
