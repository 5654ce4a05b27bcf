package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quoin.dev/quoin/tools/bench/kubeload"
)

// kubePlayer runs trials of the Kubernetes workload. Between trials it has no processes.
type kubePlayer struct {
	options   *options
	contender contender
	dir       string
	tail      string // of the logs of the last trial
}

func (p *kubePlayer) Stop() error   { return nil }
func (p *kubePlayer) Running() bool { return true }
func (p *kubePlayer) Tail() string  { return p.tail }

func (p *kubePlayer) measure(ctx context.Context, r *runner, row *row, round int) (values, error) {
	switch row.name {
	case kubeSearchRow:
		return p.search(ctx, r, row, round)
	case kubeSizingRow:
		for _, nodes := range p.options.sizing {
			if _, err := p.trial(ctx, r, row, round, nodes); err != nil {
				return nil, err
			}
		}
		return values{}, nil // the report has the trials
	}
	t, err := p.trial(ctx, r, row, round, p.options.nodes)
	return t.Values, err
}

// search returns the values of the largest trial that held.
func (p *kubePlayer) search(ctx context.Context, r *runner, row *row, round int) (values, error) {
	trials := map[int]values{}
	largest, err := kubeload.Search(p.options.nodes, func(nodes int) (bool, error) {
		t, err := p.trial(ctx, r, row, round, nodes)
		trials[nodes] = t.Values
		return t.Failure == "", err
	})
	if err == nil && largest == 0 {
		err = errors.New("no trial stayed within the limits")
	}
	return trials[largest], err
}

// trial runs the workload on a new cluster.
func (p *kubePlayer) trial(ctx context.Context, r *runner, row *row, round, nodes int) (_ trialReport, err error) {
	defer func() { err = errors.Join(err, removeAll(p.dir)) }()
	ctx, releasePorts := context.WithCancel(ctx)
	defer releasePorts()
	g, err := startGroup(ctx, p.options, p.contender, p.dir, groupSize)
	if err != nil {
		return trialReport{}, err
	}
	defer func() {
		p.tail = g.Tail()
		err = errors.Join(err, g.Stop())
	}()
	return r.kubeTrial(ctx, g, row, round, nodes, 0)
}

// kubeTrial runs the workload on a cluster, and adds the trial to the report.
func (r *runner) kubeTrial(ctx context.Context, g *group, row *row, round, nodes int, down time.Duration) (_ trialReport, err error) {
	t := trialReport{Row: row.name, Server: g.contender.Name, Round: round + 1, Nodes: nodes}
	run := kubeTrial{runner: r, group: g, down: down, name: fmt.Sprintf("%s-%d-%s-%d", row.name, nodes, t.Server, t.Round)}
	spec := kubeload.Spec{Endpoints: addresses(g.members()), Nodes: nodes, Duration: r.options.trial, GiveUp: row.name == kubeSearchRow}
	spec.Physical = down > 0
	if t.Values, t.Failure, err = run.measure(ctx, spec); err != nil {
		return t, fmt.Errorf("%d nodes: %w", nodes, err)
	}
	r.report.Trials = append(r.report.Trials, t)
	r.progress.trial(t)
	return t, nil
}
