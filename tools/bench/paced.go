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
	"quoin.dev/pkg/sleep"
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
	puts := p.send(ctx, running, leader)
	err = <-ended
	after, usageErr := readUsage(g.members())
	if err := errors.Join(err, usageErr); err != nil {
		return nil, err
	}
	sent := len(puts.took)
	if puts.failed > sent/2 {
		return nil, fmt.Errorf("%d of %d puts failed: %w", puts.failed, sent, puts.first)
	}
	v, seconds := values{}, time.Since(worn.at).Seconds()
	for i, u := range after[:len(before)] { // the job may have added a member
		v[metricBusy] += milliseconds(u.cpu-before[i].cpu) / seconds
		v[metricPeak] = max(v[metricPeak], mebi(u.memory.Peak))
	}
	if sent > 0 {
		v[metricOps], v[metricFailed] = float64(sent-puts.failed)/seconds, float64(puts.failed)
		v[metricP50], v[metricP99], v[metricMax] = puts.percentile(50), puts.percentile(99), puts.percentile(100)
	}
	return v, worn.addSince(v, int64(sent))
}

// send starts puts until running is done.
func (p paced) send(ctx, running context.Context, to *node) timings {
	value := make([]byte, p.valueBytes)
	return openLoop(running, p.perSecond, func(n int, _ time.Time) error {
		ctx, cancel := context.WithTimeout(ctx, pacedTimeout)
		defer cancel()
		_, err := to.kv.Put(ctx, &etcdserverpb.PutRequest{Key: pacedKey(n), Value: value})
		if errors.Is(err, rpctypes.ErrGRPCNoSpace) { // which ends the row that fills the quota
			return nil
		}
		return err
	})
}

const pacedPrefix = "/paced/"

func pacedKey(n int) []byte { return fmt.Append(nil, pacedPrefix, n%1000) }

// timings are the outcome of an open loop.
type timings struct {
	took   []float64 // the milliseconds of all requests, also of those that failed; sorted
	failed int
	first  error
}

// percentile returns the maximum for 100, and 0 if there was no request.
func (t timings) percentile(p int) float64 {
	if len(t.took) == 0 {
		return 0
	}
	return t.took[min(len(t.took)*p/100, len(t.took)-1)]
}

// openLoop starts requests at a fixed rate until running is done, and then waits for them.
func openLoop(running context.Context, perSecond int, request func(n int, due time.Time) error) (t timings) {
	var (
		wg sync.WaitGroup
		mu sync.Mutex // guards t
	)
	due := time.Now()
	for n := 0; perSecond > 0 && running.Err() == nil; n++ {
		start := due
		wg.Go(func() {
			err := request(n, start)
			mu.Lock()
			defer mu.Unlock()
			t.took = append(t.took, milliseconds(time.Since(start)))
			if err != nil {
				t.failed, t.first = t.failed+1, cmp.Or(t.first, err)
			}
		})
		due = due.Add(time.Second / time.Duration(perSecond))
		_ = sleep.For(running, time.Until(due))
	}
	wg.Wait()
	slices.Sort(t.took)
	return t
}

// lasting measures the puts and the members for some time.
func (p paced) lasting(ctx context.Context, g *group, d time.Duration) (values, error) {
	return p.during(ctx, g, func() error { return sleep.For(ctx, d) })
}
