//go:build linux

// Package runner runs a scenario: it starts a cluster and a workload, injects the faults of a plan, waits for the cluster to recover,
// and checks the recorded history.
package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"quoin.dev/quoin/robustness/check"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/binaries"
	"quoin.dev/quoin/robustness/plan"
	"quoin.dev/quoin/robustness/report"
	"quoin.dev/quoin/robustness/scenario"
)

// Options configure a run.
type Options struct {
	Scenario scenario.Scenario
	// Plan lists the faults. Its seed also determines the workload.
	Plan *plan.Plan
	// Host is containers or namespaces; empty or auto selects one.
	Host string
	// Dir is the run directory, which is created. The members' data directories stay in it unless the run passes and Keep is false.
	Dir  string
	Keep bool
	// Servers are existing binaries to test. If there are none, the servers are built from the checkout.
	Servers []history.Binary
	// Build configures the build of quoin.
	Build Build
	// Members, if set, replace the scenario's names of the servers to build.
	Members []string
	// Progress receives a line for each event, and a periodic status line. Live means that it is a terminal, where each status line
	// overwrites the previous one.
	Progress io.Writer
	Live     bool
}

// Build configures the build of quoin for a run.
type Build struct {
	// Race enables the race detector. A data race makes the member exit.
	Race bool
	// Mutant is the name of a deliberate bug.
	Mutant string
}

// ErrCluster means that the members could not be started.
var ErrCluster = errors.New("the cluster did not start")

// Run runs the scenario, and writes the record and its reports to the run directory. It always returns a record, also for a scenario
// that is skipped or cannot start. An error makes the run inconclusive, unless a check has failed; findings are not errors.
func Run(ctx context.Context, o Options) (*history.Record, error) {
	record := &history.Record{
		Scenario: o.Scenario.Name, Seed: o.Plan.Seed, Started: time.Now(), Lab: binaries.Lab(), ReplayFlags: o.replayFlags(),
	}
	err := errors.Join(removeData(o.Dir), os.MkdirAll(o.Dir, 0o755), o.Plan.Write(o.Dir))
	if err == nil {
		if record.Skipped = cmp.Or(o.skipReason(ctx), o.machineSkipReason(ctx)); record.Skipped == "" {
			err = execute(ctx, o, record)
		}
	}
	if len(record.Binaries) == 0 {
		record.Binaries = slices.Clone(o.Servers)
	}
	if err != nil {
		record.Inconclusive = err.Error()
	}
	if writeErr := errors.Join(record.Write(o.Dir), report.Write(o.Dir, record)); writeErr != nil {
		err = errors.Join(err, writeErr)
		record.Inconclusive = err.Error()
	}
	return record, err
}

// execute starts the cluster, fills in the record and checks it.
func execute(ctx context.Context, o Options, record *history.Record) error {
	p := newProgress(o.Progress, o.Live)
	defer p.end()
	r, err := prepare(ctx, o, record, p)
	defer r.close()
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", ErrCluster, err)
	}
	if err == nil {
		err = r.play(ctx)
	}
	if ctx.Err() == nil {
		p.status("checking the history")
		Judge(ctx, o.Scenario, o.Dir, record)
	}
	if ctx.Err() != nil {
		record.Verdicts = nil // an incomplete history or check proves nothing
		return fmt.Errorf("interrupted: %w", context.Cause(ctx))
	}
	r.keep = o.Keep || err != nil || record.Failed()
	if !r.keep {
		for i := range record.Ends {
			record.Ends[i].DataDir = "" // close deletes it
		}
	}
	return err
}

// Judge runs all checks on the record of the run in dir.
func Judge(ctx context.Context, s scenario.Scenario, dir string, record *history.Record) {
	o := check.Options{Dir: dir, AllowedLog: s.Allow, MayExit: s.Ends, Bounds: map[string]check.Bound{}}
	for _, f := range record.Faults {
		if s.Gap > 0 {
			o.Bounds[f.Kind] = check.Bound{Within: s.Gap}
		}
	}
	check.Run(ctx, record, o)
}

// removeData removes the data directories of a run, with their copies and snapshots. Otherwise the next run's members would start from
// them.
func removeData(dir string) error {
	paths, err := filepath.Glob(filepath.Join(dir, "*.data*"))
	for _, path := range paths {
		err = errors.Join(err, os.RemoveAll(path))
	}
	return err
}
