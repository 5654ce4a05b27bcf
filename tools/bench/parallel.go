package main

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// inParallel calls fn for 0 to total-1 from several goroutines and shows the progress. It stops at the first error.
func (r *runner) inParallel(ctx context.Context, workers int, total int64, fn func(context.Context, int64) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var taken atomic.Int64
	var wg sync.WaitGroup
	for worker := range workers {
		wg.Go(func() {
			shown := time.Now()
			for n := taken.Add(1) - 1; n < total && ctx.Err() == nil; n = taken.Add(1) - 1 {
				if err := fn(ctx, n); err != nil {
					cancel(err)
				}
				if worker == 0 && time.Since(shown) > time.Second { // progress is not safe for concurrent use
					r.progress.part(float64(n) / float64(total))
					shown = time.Now()
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}
