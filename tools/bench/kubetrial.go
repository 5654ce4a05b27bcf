package main

import (
	"context"
	"errors"
	"maps"
	"time"

	"quoin.dev/quoin/internal/sleep"
	"quoin.dev/quoin/tools/bench/kubeload"
	"quoin.dev/quoin/tools/bench/worker"
)

// trialSlack bounds what a trial takes besides its measured time: the seeding, the failover and the drain.
const trialSlack = 5 * time.Minute

// kubeTrial measures a cluster while the load process runs one trial, and kills the leader when that process requests it.
//
// CPU time, disk writes and profiles cover the time before the kill, when every member has had the same role throughout.
type kubeTrial struct {
	runner *runner
	group  *group
	name   string        // of the profiles
	down   time.Duration // how long the killed leader stays down

	before, after []usage // of each member; after is nil until the kill
	recovery      values  // of the killed member
	profiles      profilers
	err           error // of opening the window
}

// measure returns the values of the trial, and why it did not hold.
func (t *kubeTrial) measure(ctx context.Context, spec kubeload.Spec) (_ values, failure string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, spec.Duration+t.down+trialSlack)
	defer cancel()
	res, err := worker.Run[kubeload.Result](ctx, worker.Job{
		Command: []string{t.runner.options.etcdLoad, "kubernetes"}, Spec: spec, Progress: t.runner.progress.part,
		Measuring: func() { t.err = t.open(ctx, spec.BeforeFailover()) },
		Request:   func(string) error { return t.failover(ctx) },
	})
	if err := errors.Join(err, t.err); err != nil {
		return nil, "", err
	}
	end, err := readUsage(t.group.members())
	if err != nil {
		return nil, "", err
	}
	if t.after == nil {
		t.after = end
	}
	v := trialValues(spec.Nodes, res)
	maps.Copy(v, t.recovery)
	for i, before := range t.before {
		after := t.after[i]
		seconds := after.at.Sub(before.at).Seconds()
		cores := (after.cpu - before.cpu).Seconds() / seconds
		v[metricClusterCores] += cores
		v[metricCores] = max(v[metricCores], cores)
		v[metricDiskRate] = max(v[metricDiskRate], mebi(after.io.DiskWritten-before.io.DiskWritten)/seconds)
		v[metricPeak] = max(v[metricPeak], mebi(after.memory.Peak), mebi(end[i].memory.Peak))
		v[metricAnon] = max(v[metricAnon], mebi(after.memory.Anon))
		v[metricDatabase] = max(v[metricDatabase], mebi(end[i].databaseBytes))
	}
	return v, res.Failure, t.profiles.wait()
}

func (t *kubeTrial) open(ctx context.Context, window time.Duration) error {
	leader, err := t.group.leader(ctx)
	if err != nil {
		return err
	}
	t.profiles = startProfiles(ctx, t.runner.options, t.group.leaderFirst(leader), t.name, window)
	t.before, err = readUsage(t.group.members())
	return err
}

func (t *kubeTrial) failover(ctx context.Context) (err error) {
	if t.after, err = readUsage(t.group.members()); err != nil {
		return err
	}
	if err := t.profiles.wait(); err != nil {
		return err
	}
	t.profiles = nil
	leader, err := t.group.leader(ctx)
	if err != nil {
		return err
	}
	if err := leader.Kill(); err != nil {
		return err
	}
	if _, err := t.group.leader(ctx); err != nil {
		return err
	}
	if err := sleep.For(ctx, t.down); err != nil {
		return err
	}
	// A linearizable read succeeds once the member has applied what was committed when the read arrived.
	took, err := leader.start(ctx)
	if err != nil || t.down == 0 {
		return err
	}
	t.recovery = values{metricCaughtUp: took.Seconds()}
	return leader.countTransfers(ctx, t.recovery)
}

func trialValues(nodes int, r *kubeload.Result) values {
	v := values{
		metricNodes: float64(nodes), metricHeld: 0, metricRetries: float64(r.Retries),
		metricP50: milliseconds(r.Write.P50), metricP99: milliseconds(r.Write.P99), metricMax: milliseconds(r.Write.Max),
		metricLagP99: milliseconds(r.Lag.P99), metricLagMax: milliseconds(r.Lag.Max), metricLateP99: milliseconds(r.Late.P99),
		metricProgressP50: milliseconds(r.Progress.P50), metricProgressP99: milliseconds(r.Progress.P99),
		metricRelist: milliseconds(r.Relist), metricFailover: r.Failover.Seconds(),
	}
	if r.Compacting.Count > 0 && r.Otherwise.Count > 0 {
		v[metricP99During], v[metricP99Outside] = milliseconds(r.Compacting.P99), milliseconds(r.Otherwise.P99)
		v[metricP99Growth] = v[metricP99During] / v[metricP99Outside]
		v[metricWritesDuring], v[metricCompaction] = float64(r.Compacting.Count), r.Compaction.Seconds()
	}
	if r.Failure == "" {
		v[metricHeld] = 1
	}
	return v
}
