package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"quoin.dev/quoin/internal/sleep"
	"quoin.dev/quoin/tools/bench/etcdtool"
	"quoin.dev/quoin/tools/bench/load"
	"quoin.dev/quoin/tools/bench/proc"
)

const (
	// restTime lies between a load and the reading of memory in the rows named -rest.
	restTime = time.Minute
	// toolStretch is how many times longer than expected a run of the tool may take, plus a minute.
	toolStretch = 20
)

// tool measures a load of etcd's benchmark tool on all members, of which the first is the leader.
func (r *runner) tool(ctx context.Context, members []*member, row *row, round int) (values, error) {
	if err := putToolKey(ctx, members[0]); err != nil {
		return nil, err
	}
	warmup, err := r.runTool(ctx, members, row.tool, row.tool.warmup, 0)
	if err != nil {
		return nil, err
	}
	perSecond := warmup.PerSecond() / float64(row.tool.fanOut)
	// The first server sizes the load for all. A faster server would otherwise store more revisions, and so need more memory.
	count := cmp.Or(row.tool.count, r.options.ops, r.toolCounts[row.name], max(int64(perSecond*r.options.duration.Seconds()), row.tool.warmup))
	r.toolCounts[row.name] = count
	expected := time.Duration(float64(count) / perSecond * float64(time.Second))

	before, err := readUsage(members)
	if err != nil {
		return nil, err
	}
	worn, err := readWear(members)
	if err != nil {
		return nil, err
	}
	profiles := startProfiles(ctx, r.options, members, fmt.Sprintf("%s-%s-%d", row.name, members[0].name, round+1), expected)
	summary, err := r.runTool(ctx, members, row.tool, count, expected)
	after, usageErr := readUsage(members)
	if err := errors.Join(err, usageErr, profiles.wait()); err != nil {
		return nil, err
	}
	v := toolValues(summary, before, after)
	if row.kind == kindToolRest {
		return rested(ctx, members, v[metricPeak])
	}
	return v, worn.addSince(v, count)
}

func putToolKey(ctx context.Context, m *member) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	cl, err := m.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	_, err = cl.Put(ctx, toolKey, string(make([]byte, 256)))
	return err
}

// runTool sends count requests, and checks that the tool has a result for each.
func (r *runner) runTool(ctx context.Context, members []*member, l *toolLoad, count int64, expected time.Duration) (etcdtool.Summary, error) {
	ctx, cancel := context.WithTimeout(ctx, toolStretch*expected+time.Minute)
	defer cancel()
	s, err := etcdtool.Run(ctx, r.options.benchmark, addresses(members), l.command(count))
	if want := count * l.fanOut; err == nil && s.Requests != want {
		err = fmt.Errorf("the tool reports %d results instead of %d", s.Requests, want)
	}
	return s, err
}

// toolValues has the CPU time of all members, and the memory of the largest.
func toolValues(s etcdtool.Summary, before, after []usage) values {
	result := load.Result{Ops: s.Requests, Elapsed: s.Elapsed, Mean: s.Mean, P50: s.P50, P99: s.P99, P999: s.P999, Max: s.Max}
	var largest proc.Memory
	for i, u := range after {
		result.ServerCPU += u.cpu - before[i].cpu
		largest.Peak, largest.Anon = max(largest.Peak, u.memory.Peak), max(largest.Anon, u.memory.Anon)
	}
	v := loadValues(&result, largest)
	delete(v, metricClientCPU) // not measured
	v[metricAnon] = mebi(largest.Anon)
	return v
}

// rested returns the memory of the largest member restTime from now.
func rested(ctx context.Context, members []*member, peakMiB float64) (values, error) {
	if err := sleep.For(ctx, restTime); err != nil {
		return nil, err
	}
	all, err := readUsage(members)
	v := values{metricPeak: peakMiB}
	for _, u := range all {
		v[metricRSS], v[metricAnon] = max(v[metricRSS], mebi(u.memory.RSS)), max(v[metricAnon], mebi(u.memory.Anon))
		v[metricDatabase] = max(v[metricDatabase], mebi(u.databaseBytes))
	}
	return v, err
}
