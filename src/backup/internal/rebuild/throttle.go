package rebuild

import (
	"context"
	"io"
	"time"

	"quoin.dev/pkg/sleep"
)

// This file limits the rate of a transfer.

// maxCredit is how much of the time that a transfer has lost it may make up for. It covers timers that fire late, and prevents a
// burst after a stall.
const maxCredit = 20 * time.Millisecond

// Throttle returns a writer that discards its input at the given rate, for use with io.TeeReader or io.MultiWriter. 0 means no limit.
// Writes fail once ctx has ended.
func Throttle(ctx context.Context, bytesPerSecond int64) io.Writer {
	if bytesPerSecond == 0 {
		return io.Discard
	}
	return &writer{ctx: ctx, bytesPerSecond: bytesPerSecond, due: time.Now()}
}

type writer struct {
	ctx            context.Context
	bytesPerSecond int64
	due            time.Time // when the bytes so far are paid for
}

func (w *writer) Write(p []byte) (int, error) {
	wait := max(time.Until(w.due), -maxCredit) + time.Duration(len(p))*time.Second/time.Duration(w.bytesPerSecond)
	w.due = time.Now().Add(wait)
	return len(p), sleep.For(w.ctx, wait)
}
