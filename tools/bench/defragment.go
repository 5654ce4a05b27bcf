package main

import (
	"context"
	"errors"
	"sync"
	"time"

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
	ctx, cancel := context.WithTimeout(ctx, defragTimeout)
	defer cancel()
	var (
		job    sync.WaitGroup // the next three are read after it has ended
		took   time.Duration
		rise   proc.Rise
		jobErr error
	)
	busy, stop := *r, make(chan struct{})
	busy.stop = stop
	busy.measuring = func() {
		job.Go(func() {
			defer close(stop)
			began := time.Now()
			rise, jobErr = proc.MeasureRise(m.pid(), defragSampleInterval, func() error { return defragment(ctx, cl, m) })
			if took = time.Since(began); jobErr == nil {
				jobErr = pause(ctx, r.options.duration)
			}
		})
	}
	// Only stop ends this load, not -duration or -ops.
	endless := *r.options
	endless.ops, busy.options = 0, &endless
	puts.stretch = defragTimeout/endless.duration + 1
	v, err := busy.load(ctx, m, &puts, round)
	cancel()
	job.Wait()
	if err := errors.Join(err, jobErr); err != nil {
		return nil, err
	}
	v[metricJob], v[metricAnonRise], v[metricRSSRise] = took.Seconds(), mebi(rise.Anon), mebi(rise.RSS)
	v[metricP99Before], v[metricMaxBefore] = before[metricP99], before[metricMax]
	v[metricP99Growth] = v[metricP99] / before[metricP99]
	return v, nil
}
