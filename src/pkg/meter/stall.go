package meter

import (
	"sync/atomic"
	"time"
)

// This file measures how long an operation that should be brief has been running.

// StallWatch times one operation at a time. One goroutine calls Begin and End; others may call For concurrently. The zero value is
// ready to use.
type StallWatch struct{ begun atomic.Pointer[time.Time] }

// Begin marks the start of an operation.
func (w *StallWatch) Begin() {
	now := time.Now()
	w.begun.Store(&now)
}

// End marks the end of the operation and returns its duration.
func (w *StallWatch) End() time.Duration { return time.Since(*w.begun.Swap(nil)) }

// For returns how long the current operation has been running, or 0 if there is none.
func (w *StallWatch) For(now time.Time) time.Duration {
	begun := w.begun.Load()
	if begun == nil {
		return 0
	}
	return now.Sub(*begun)
}
