package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"quoin.dev/quoin/internal/sleep"
)

const (
	// silentTrials is larger than outagesEach because election timeouts are random.
	silentTrials = 9
	// heartbeatInterval is the default of both servers.
	heartbeatInterval = 100 * time.Millisecond
)

// leaderSilent measures the time without a write after the leader stops responding while its connections stay open.
func leaderSilent(ctx context.Context, r *runner, g *group) (values, error) {
	trials := silentTrials
	if r.options.quick {
		trials = outagesQuick
	}
	var gaps []float64
	for i := range trials {
		r.progress.part(float64(i) / float64(trials))
		gap, err := g.freezeLeader(ctx)
		if err != nil {
			return nil, err
		}
		gaps = append(gaps, milliseconds(gap))
	}
	return values{metricGap: median(gaps), metricGapWorst: slices.Max(gaps)}, nil
}

// freezeLeader suspends the leader until the other members accept writes again, and returns the longest time without one.
func (g *group) freezeLeader(ctx context.Context) (time.Duration, error) {
	for _, n := range g.nodes {
		if err := g.caughtUp(ctx, n); err != nil {
			return 0, err
		}
	}
	leader, err := g.leader(ctx)
	if err != nil {
		return 0, err
	}
	w := startSteadyWriters(ctx, slices.DeleteFunc(g.running(), func(n *node) bool { return n == leader }))
	defer w.stop()
	if err := w.enough(ctx); err != nil {
		return 0, err
	}
	// Without this, every trial would hit the same phase of the members' tickers.
	if err := sleep.For(ctx, rand.N(heartbeatInterval)); err != nil {
		return 0, err
	}
	w.gauge.forget()
	leader.signal(syscall.SIGSTOP)
	defer leader.signal(syscall.SIGCONT)
	err = w.enough(ctx)
	_, gap := w.gauge.read()
	return gap, err
}
