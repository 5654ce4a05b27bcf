package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"quoin.dev/pkg/testkit"
	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/e2e/interop/parity/faults/workload"
)

const (
	// runTimeout only detects hangs.
	runTimeout = 4 * time.Minute
	// recovery is how long the load continues after the fault. It covers an election.
	recovery = 4 * time.Second
)

// outcome is the result of a run.
type outcome struct {
	workload.Report
	operator observations
	victim   uint64 // its member ID
	outage   time.Duration
	// badBackup is why a backup that was reported as complete has not restored, or nil.
	badBackup error
	// inconclusive is why the run proves nothing, or nil.
	inconclusive error
}

// runAll runs the case on all servers at the same time, so that they see the same machine load. It returns false if a fixture fails.
func (c *testCase) runAll(t *testing.T, servers []server, clients [][]string) (outcomes []outcome, ok bool) {
	var started, healed, done sync.WaitGroup
	started.Add(len(servers))
	healed.Add(len(servers))
	outcomes = make([]outcome, len(servers))
	side := func(t *testing.T, s server) outcome {
		awaitStart, awaitHealed := barrier(t, &started), barrier(t, &healed)
		ctx, cancel := context.WithTimeout(t.Context(), runTimeout)
		defer cancel()
		r := &run{testCase: c, t: t, ctx: ctx, ca: certtest.New(t, "ca"), tools: c.findTools(t, s)}
		r.victimStopped = make(chan struct{})
		r.startCluster(s.binary)
		var programs []*clientProcess
		for _, command := range clients {
			p, err := r.startClients(command)
			if err != nil {
				return outcome{inconclusive: err}
			}
			programs = append(programs, p)
		}
		awaitStart()
		return r.measure(programs, awaitHealed)
	}
	for i, s := range servers {
		done.Go(func() { t.Run(s.name, func(t *testing.T) { outcomes[i] = side(t, s) }) })
	}
	done.Wait()
	return outcomes, !t.Failed()
}

// barrier returns a function that waits until each other side has called its own, or has failed.
func barrier(t *testing.T, sides *sync.WaitGroup) func() {
	arrive := sync.OnceFunc(sides.Done)
	t.Cleanup(arrive)
	return func() {
		arrive()
		sides.Wait()
	}
}

// measure injects the fault under load. The load lasts equally long on all sides, even if the fault and the operation do not.
func (r *run) measure(clients []*clientProcess, awaitOtherSides func()) outcome {
	o := outcome{victim: r.victim.ID}
	var background sync.WaitGroup
	ctx, stop := context.WithCancel(r.ctx)
	defer background.Wait()
	defer stop()
	for _, p := range clients {
		p.startLoad()
	}
	lead := time.After(workload.Lead)
	background.Go(func() { o.outage = r.keepBusy(ctx) })
	<-lead

	var roleErr, compactionErr error
	if r.mustMetric(r.leader(), "etcd_server_is_leader") != 1 {
		roleErr = errors.New("the leader has changed before the fault")
	}
	if r.compaction != "none" {
		var target int64
		if r.compaction == "before" {
			testkit.WaitNoError(r.t, "read the victim's revision", func() (err error) {
				target, err = revision(ctx, r.direct[0])
				return err
			})
		}
		background.Go(func() { compactionErr = r.compactDuringFault(r.ctx, target) })
	}
	finishOperation := r.operate()
	faultErr := r.fault.inject(r)
	o.operator = finishOperation()
	awaitOtherSides()
	time.Sleep(recovery)
	stop()
	background.Wait()

	o.Report = stopLoad(clients, r.lastVersion())
	for _, m := range r.members {
		if removed := m == r.victim && r.victimRemoved; !m.Running() && !removed {
			r.t.Fatalf("%s has exited with code %d", m.Name, m.ExitCode())
		}
	}
	if o.operator.backup != nil {
		o.badBackup = r.restore(o.operator.backup)
	}
	if compactionErr != nil {
		compactionErr = fmt.Errorf("compact: %w", compactionErr)
	}
	o.inconclusive = errors.Join(roleErr, faultErr, compactionErr, r.checkLoad(o))
	return o
}

// checkLoad keeps a broken client or path, with which all servers fail alike, from passing.
func (c *testCase) checkLoad(o outcome) error {
	if !slices.ContainsFunc(o.Watches, func(w workload.Watch) bool { return w.Member == o.victim }) {
		return errors.New("no watch has started on the victim")
	}
	succeeded := func(kind string) bool {
		return slices.ContainsFunc(o.Calls, func(call workload.Call) bool { return call.Kind == kind && call.Error == "" })
	}
	if !succeeded(workload.GetPut) {
		return errors.New("no put has succeeded")
	}
	if c.python && !succeeded(workload.Python) {
		return errors.New("no call of the Python client has succeeded")
	}
	return nil
}
