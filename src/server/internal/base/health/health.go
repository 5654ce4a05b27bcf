// Package health decides what a member may do. Detectors report conditions with their evidence, and one table maps conditions to
// actions. The package also detects a stalled disk, and describes the connections to the peers.
package health

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"quoin.dev/server/errs"
)

// State holds the conditions of one member. Reading takes no lock.
type State struct {
	logger  *zap.Logger
	mu      sync.Mutex // serializes changes
	current atomic.Pointer[findings]

	compared chan struct{}
	compare  sync.Once
}

// findings is an immutable version of a State.
type findings struct {
	reasons [Conditions]error  // nil if the condition does not hold
	allows  [Conditions]Action // the rows of the table; only Pin changes them
	pinned  bool
	changed chan struct{} // closed when the version is replaced
	// serving is canceled while ServeKeys is denied.
	serving     context.Context
	stopServing context.CancelCauseFunc
}

func (f *findings) check(a Action) error {
	for c := range Conditions {
		if f.reasons[c] != nil && f.allows[c]&a != a {
			return f.reasons[c]
		}
	}
	return nil
}

// New returns a healthy State.
func New(logger *zap.Logger) *State {
	h, f := &State{logger: logger, compared: make(chan struct{})}, &findings{changed: make(chan struct{})}
	for c := range Conditions {
		f.allows[c] = table[c].allows
	}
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
	if last.pinned || slices.EqualFunc(reasons[:], last.reasons[:], func(a, b error) bool { return a == b || fmt.Sprint(a) == fmt.Sprint(b) }) {
		return false
	}
	next := *last
	next.reasons = reasons
	h.publish(next)
	return true
}

// Pin is for tests of the table. It makes c the only condition, with the cells in flip inverted, and ignores the detectors from then on.
func (h *State) Pin(c Condition, reason error, flip Action) {
	h.mu.Lock()
	defer h.mu.Unlock()
	next := *h.current.Load()
	clear(next.reasons[:])
	next.reasons[c], next.allows[c], next.pinned = reason, table[c].allows^flip, true
	h.publish(next)
}

// publish replaces the current findings. The caller holds mu.
func (h *State) publish(next findings) {
	next.changed = make(chan struct{})
	if err := next.check(ServeKeys); err != nil {
		next.stopServing(err)
	} else if next.serving.Err() != nil {
		next.serving, next.stopServing = context.WithCancelCause(context.Background())
	}
	close(h.current.Swap(&next).changed)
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

// SetDiffers starts the condition Differs, or ends it if reason is nil.
func (h *State) SetDiffers(reason error) {
	h.report(Differs, cmp.Or(reason, errs.ErrDiffers), reason != nil)
}

// SetDamaged starts the condition Damaged, which lasts until the member stops.
func (h *State) SetDamaged() { h.Set(Damaged, errs.ErrDamaged) }

// Check returns why the member may not take an action, or nil.
func (h *State) Check(a Action) error { return h.current.Load().check(a) }

// SetCompared records that the comparison at startup has shown whether the member is Disputed, or has found too few peers for that.
// It returns true the first time.
func (h *State) SetCompared() (first bool) {
	h.compare.Do(func() {
		first = true
		close(h.compared)
	})
	return first
}

// Compared is closed by SetCompared.
func (h *State) Compared() <-chan struct{} { return h.compared }

// Undecided reports whether the comparison at startup may still deny an action.
func (h *State) Undecided(a Action) bool {
	select {
	case <-h.compared:
		return false
	default:
		return h.current.Load().allows[Disputed]&a != a
	}
}

// Reason returns the evidence for a condition, or nil if it does not hold.
func (h *State) Reason(c Condition) error { return h.current.Load().reasons[c] }

// Stalled reports whether the member is in the condition DiskStalled or DiskHung.
func (h *State) Stalled() bool { return h.Reason(DiskStalled) != nil || h.Reason(DiskHung) != nil }

// Reasons returns why the member is not ready, and a channel that is closed when that changes.
func (h *State) Reasons() (reasons []error, changed <-chan struct{}) {
	f := h.current.Load()
	for c := range Conditions {
		if f.reasons[c] != nil && f.allows[c]&Ready == 0 {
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
