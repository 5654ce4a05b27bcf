// Package faultload sends requests at a fixed rate while a fault is injected, and counts those that fail.
package faultload

import (
	"context"
	"slices"
	"sync"
	"time"

	"quoin.dev/pkg/sleep"
)

// The fault follows the warmup. The measured time starts after the grace period.
const (
	warmup   = time.Second
	grace    = 5 * time.Second
	measured = 10 * time.Second
)

// Timeout bounds each request.
const Timeout = 3 * time.Second

// The steps that Run leaves to its caller.
const (
	Inject = "inject" // inject the fault
	Verify = "verify" // fail unless the fault is in effect; runs at both ends of the measured time
)

// Spec tells a load process the client addresses of the members.
type Spec struct {
	Bad     string
	Healthy []string
}

// Result is the outcome of a load. A request belongs to the period in which it started.
type Result struct {
	Early, Measured Period

	// Run leaves these to its caller.
	SilentWatches, LostLeases int
}

// Period summarizes the requests before or during the measured time.
type Period struct {
	Requests, Failed int
	FirstError       string
	P99              time.Duration // from the intended start; includes failed requests
}

// Request sends the nth request of a load.
type Request func(ctx context.Context, n int, measured bool) error

// Run starts a request at each interval. It does not wait for earlier ones, so that requests that hang do not reduce the load.
func Run(ctx context.Context, interval time.Duration, request Request, step func(name string) error) (*Result, error) {
	var early, late tally
	var wg sync.WaitGroup
	measuring, done := make(chan struct{}), make(chan error, 1)
	go func() { done <- schedule(ctx, step, measuring) }()
	began := time.Now()
	for n, period := 0, &early; ; {
		due := began.Add(time.Duration(n+1) * interval)
		select {
		case <-measuring:
			period = &late
		case <-time.After(time.Until(due)):
			i, t := n, period
			n++
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, Timeout)
				defer cancel()
				err := request(ctx, i, t == &late)
				t.add(time.Since(due), err)
			})
		case err := <-done:
			if err == nil {
				err = step(Verify)
			}
			wg.Wait()
			return &Result{Early: early.summary(), Measured: late.summary()}, err
		}
	}
}

// schedule injects the fault, signals the start of the measured time, and returns at its end.
func schedule(ctx context.Context, step func(string) error, measuring chan<- struct{}) error {
	if err := sleep.For(ctx, warmup); err != nil {
		return err
	}
	if err := step(Inject); err != nil {
		return err
	}
	if err := sleep.For(ctx, grace); err != nil {
		return err
	}
	measuring <- struct{}{}
	end := time.Now().Add(measured)
	if err := step(Verify); err != nil {
		return err
	}
	return sleep.For(ctx, time.Until(end))
}

type tally struct {
	mu        sync.Mutex // guards the fields below while requests run
	latencies []time.Duration
	errs      []error
}

func (t *tally) add(latency time.Duration, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.latencies = append(t.latencies, latency)
	if err != nil {
		t.errs = append(t.errs, err)
	}
}

func (t *tally) summary() Period {
	p := Period{Requests: len(t.latencies), Failed: len(t.errs)}
	if p.Requests > 0 {
		slices.Sort(t.latencies)
		p.P99 = t.latencies[p.Requests*99/100]
	}
	if p.Failed > 0 {
		p.FirstError = t.errs[0].Error()
	}
	return p
}
