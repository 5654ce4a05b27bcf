package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/quoin/internal/sleep"
	"quoin.dev/quoin/tools/bench/proc"
)

// pacedTimeout bounds a paced put, and so the number in flight.
const pacedTimeout = time.Minute

// paced is an open loop of puts. Latency counts from the intended start, so a stall shows in every put that it delays.
// The zero value sends nothing.
type paced struct {
	perSecond, valueBytes int
}

// during measures the puts and the members while a job runs. CPU is that of all members, and memory that of the largest.
func (p paced) during(ctx context.Context, g *group, job func() error) (values, error) {
	leader, err := g.leader(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range g.nodes {
		err = errors.Join(err, proc.ResetPeak(n.PID()))
	}
	before, usageErr := readUsage(g.members())
	worn, wearErr := readWear(g.members())
	if err := errors.Join(err, usageErr, wearErr); err != nil {
		return nil, err
	}
	running, stop := context.WithCancel(ctx)
	ended := make(chan error)
	go func() {
		err := job()
		stop()
		ended <- err
	}()
	took, failed, putErr := p.send(ctx, running, leader)
	err = <-ended
	after, usageErr := readUsage(g.members())
	if err := errors.Join(err, usageErr); err != nil {
		return nil, err
	}
	if failed > len(took)/2 {
		return nil, fmt.Errorf("%d of %d puts failed: %w", failed, len(took), putErr)
	}
	v, seconds := values{}, time.Since(worn.at).Seconds()
	for i, u := range after {
		v[metricBusy] += milliseconds(u.cpu-before[i].cpu) / seconds
		v[metricPeak] = max(v[metricPeak], mebi(u.memory.Peak))
	}
	if n := len(took); n > 0 {
		slices.Sort(took)
		v[metricOps], v[metricFailed] = float64(n-failed)/seconds, float64(failed)
		v[metricP50], v[metricP99], v[metricMax] = took[n/2], took[n*99/100], took[n-1]
	}
	return v, worn.addSince(v, int64(len(took)))
}

// send starts puts until running is done, and returns the milliseconds of all, also of those that failed, and the first error.
func (p paced) send(ctx, running context.Context, to *node) (took []float64, failed int, first error) {
	var (
		wg sync.WaitGroup
		mu sync.Mutex // guards the results
	)
	value, due := make([]byte, p.valueBytes), time.Now()
	for n := 0; p.perSecond > 0 && running.Err() == nil; n++ {
		start := due
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, pacedTimeout)
			defer cancel()
			_, err := to.kv.Put(ctx, &etcdserverpb.PutRequest{Key: fmt.Append(nil, "/paced/", n%1000), Value: value})
			mu.Lock()
			defer mu.Unlock()
			took = append(took, milliseconds(time.Since(start)))
			if err != nil && !errors.Is(err, rpctypes.ErrGRPCNoSpace) { // which ends the row that fills the quota
				failed, first = failed+1, cmp.Or(first, err)
			}
		})
		due = due.Add(time.Second / time.Duration(p.perSecond))
		_ = sleep.For(running, time.Until(due))
	}
	wg.Wait()
	return took, failed, first
}

// lasting measures the puts and the members for some time.
func (p paced) lasting(ctx context.Context, g *group, d time.Duration) (values, error) {
	return p.during(ctx, g, func() error { return sleep.For(ctx, d) })
}
