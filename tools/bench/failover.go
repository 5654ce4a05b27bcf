package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"quoin.dev/pkg/sleep"
)

const (
	// silentTrials is larger than killTrials because election timeouts are random.
	killTrials, silentTrials, quickTrials = 5, 9, 2
	// heartbeatInterval is the default of both servers.
	heartbeatInterval = 100 * time.Millisecond
)

func failoverScenes() []scene {
	const gap = " of the leader of three members: the longest time without a put"
	return []scene{
		{trio: true, rows: []row{{"leader-kill", "SIGKILL" + gap, failovers(killTrials, killLeader)}}},
		{trio: true, rows: []row{{"leader-silent", "SIGSTOP" + gap, failovers(silentTrials, freezeLeader)}}},
	}
}

// failovers repeats a fault of the leader, which returns the longest time without a write.
func failovers(trials int, fault func(context.Context, *group, *node) (time.Duration, error)) measurement {
	return func(ctx context.Context, r *runner, g *group) (values, error) {
		var gaps []float64
		for len(gaps) < trials && !(r.options.quick && len(gaps) == quickTrials) {
			r.progress.part(float64(len(gaps)) / float64(trials))
			for _, n := range g.nodes {
				if err := g.caughtUp(ctx, n); err != nil {
					return nil, err
				}
			}
			leader, err := g.leader(ctx)
			if err != nil {
				return nil, err
			}
			gap, err := fault(ctx, g, leader)
			if err != nil {
				return nil, err
			}
			gaps = append(gaps, milliseconds(gap))
		}
		return values{metricGap: median(gaps), metricGapWorst: slices.Max(gaps)}, nil
	}
}

// killLeader includes the time after the member has started again.
func killLeader(ctx context.Context, g *group, leader *node) (time.Duration, error) {
	w := startWriters(ctx, g.nodes)
	defer w.stop()
	if err := w.enough(ctx); err != nil {
		return 0, err
	}
	w.gauge.forget()
	if err := leader.Kill(); err != nil {
		return 0, err
	}
	if _, err := g.leader(ctx); err != nil {
		return 0, err
	}
	if err := w.enough(ctx); err != nil {
		return 0, err
	}
	if _, err := leader.start(ctx); err != nil {
		return 0, err
	}
	err := w.enough(ctx)
	_, gap := w.gauge.read()
	return gap, err
}

// freezeLeader suspends the leader, whose connections stay open, until the other members accept writes again.
func freezeLeader(ctx context.Context, g *group, leader *node) (time.Duration, error) {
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
	if err := leader.Signal(syscall.SIGSTOP); err != nil {
		return 0, err
	}
	err := w.enough(ctx)
	_, gap := w.gauge.read()
	return gap, errors.Join(err, leader.Signal(syscall.SIGCONT))
}
