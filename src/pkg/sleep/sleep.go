// Package sleep waits for a duration unless a context ends first, and repeats a call at an interval.
package sleep

import (
	"context"
	"time"
)

// For waits for d or until ctx is done, and returns the error of ctx.
func For(ctx context.Context, d time.Duration) error {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}
