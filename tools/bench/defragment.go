package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"quoin.dev/quoin/internal/sleep"
	"quoin.dev/quoin/tools/bench/proc"
)

const (
	// defragTimeout is generous, because a member may slow its defragmentation down for the sake of the puts.
	defragTimeout = 30 * time.Minute
	// defragSampleInterval is long enough that reading the memory does not disturb the puts.
	defragSampleInterval = 20 * time.Millisecond
)

// defragmentUnderLoad measures puts alone, and then puts and memory for as long as a defragmentation takes. The puts go on for
// -duration after it, while the member frees the old file.
func (r *runner) defragmentUnderLoad(ctx context.Context, m *member, row *row, round int) (values, error) {
	puts := *row
	puts.stretch = 1
	before, err := r.load(ctx, m, &puts, round)
	if err != nil {
		return nil, err
	}
	cl, err := m.client()
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	var took time.Duration
	var rise proc.Rise
	v, err := r.loadDuring(ctx, m, puts, round, defragTimeout, func(ctx context.Context) (err error) {
		began := time.Now()
		if rise, err = proc.MeasureRise(m.PID(), defragSampleInterval, func() error { return defragment(ctx, cl, m) }); err != nil {
			return err
		}
		took = time.Since(began)
		return sleep.For(ctx, r.options.duration)
	})
	if err != nil {
		return nil, err
	}
	v[metricJob], v[metricAnonRise], v[metricRSSRise] = took.Seconds(), mebi(rise.Anon), mebi(rise.RSS)
	v[metricP99Before], v[metricMaxBefore] = before[metricP99], before[metricMax]
	v[metricP99Growth] = v[metricP99] / before[metricP99]
	return v, nil
}

// loadDuring starts a job after the warmup, and measures a load until the job ends.
func (r *runner) loadDuring(ctx context.Context, m *member, row row, round int, timeout time.Duration, job func(context.Context) error) (values, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var running sync.WaitGroup
	var jobErr error // read after running.Wait
	busy, stop := *r, make(chan struct{})
	busy.stop = stop
	busy.measuring = func() {
		running.Go(func() {
			defer close(stop)
			jobErr = job(ctx)
		})
	}
	// Only stop ends this load, not -duration or -ops.
	endless := *r.options
	endless.ops, busy.options = 0, &endless
	row.stretch = timeout/endless.duration + 1
	v, err := busy.load(ctx, m, &row, round)
	cancel()
	running.Wait()
	return v, errors.Join(err, jobErr)
}
