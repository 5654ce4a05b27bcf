package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"quoin.dev/pkg/testwait"
	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/e2e/interop/parity/faults/workload"
)

const (
	// runTimeout only detects hangs.
	runTimeout = 3 * time.Minute
	// recovery is how long the load continues after the fault. It covers an election.
	recovery = 4 * time.Second
)

// outcome is the result of a run.
type outcome struct {
	workload.Report
	victim uint64 // its member ID
	// inconclusive is why the run proves nothing, or nil.
	inconclusive error
}

// runBoth runs the case on both servers at the same time, so that they see the same machine load. It returns false if a fixture fails.
func (c *testCase) runBoth(t *testing.T, etcd, subject server, client string) (ofEtcd, ofSubject outcome, ok bool) {
	var started, healed, done sync.WaitGroup
	started.Add(2)
	healed.Add(2)
	side := func(name string, s server, result *outcome) {
		t.Run(name, func(t *testing.T) {
			awaitStart, awaitHealed := barrier(t, &started), barrier(t, &healed)
			ctx, cancel := context.WithTimeout(t.Context(), runTimeout)
			defer cancel()
			r := &run{testCase: c, t: t, ctx: ctx, ca: certtest.New(t, "ca")}
			r.startCluster(s.binary)
			clients, err := r.startClients(client)
			if err != nil {
				result.inconclusive = err
				return
			}
			awaitStart()
			*result = r.measure(clients, awaitHealed)
		})
	}
	done.Go(func() { side("reference", etcd, &ofEtcd) })
	done.Go(func() { side("subject", subject, &ofSubject) })
	done.Wait()
	return ofEtcd, ofSubject, !t.Failed()
}

// barrier returns a function that waits until the other side has called its own, or has failed.
func barrier(t *testing.T, sides *sync.WaitGroup) func() {
	arrive := sync.OnceFunc(sides.Done)
	t.Cleanup(arrive)
	return func() {
		arrive()
		sides.Wait()
	}
}

// measure injects the fault under load. The load lasts equally long on both sides, even if the fault does not.
func (r *run) measure(clients *clientProcess, awaitOtherSide func()) outcome {
	var background sync.WaitGroup
	ctx, stop := context.WithCancel(r.ctx)
	defer background.Wait()
	defer stop()
	clients.startLoad()
	lead := time.After(workload.Lead)
	background.Go(func() { r.keepBusy(ctx) })
	<-lead

	var roleErr, compactionErr error
	if r.metric(r.leader(), "etcd_server_is_leader") != 1 {
		roleErr = errors.New("the leader has changed before the fault")
	}
	if r.compaction != "none" {
		var target int64
		if r.compaction == "before" {
			testwait.NoError(r.t, "read the victim's revision", func() (err error) {
				target, err = revision(ctx, r.direct[0])
				return err
			})
		}
		background.Go(func() { compactionErr = r.compactDuringFault(r.ctx, target) })
	}
	faultErr := r.fault.inject(r)
	awaitOtherSide()
	time.Sleep(recovery)
	stop()
	background.Wait()

	o := outcome{Report: clients.stopLoad(r.lastVersion()), victim: r.victim.ID}
	for _, m := range r.members {
		if !m.Running() {
			r.t.Fatalf("%s has exited with code %d", m.Name, m.ExitCode())
		}
	}
	if compactionErr != nil {
		compactionErr = fmt.Errorf("compact: %w", compactionErr)
	}
	o.inconclusive = errors.Join(roleErr, faultErr, compactionErr, o.checkLoad())
	return o
}

// checkLoad keeps a broken client or path, with which both servers fail alike, from passing.
func (o outcome) checkLoad() error {
	if !slices.ContainsFunc(o.Watches, func(w workload.Watch) bool { return w.Member == o.victim }) {
		return errors.New("no watch has started on the victim")
	}
	if !slices.ContainsFunc(o.Calls, func(c workload.Call) bool { return c.Kind == workload.GetPut && c.Error == "" }) {
		return errors.New("no put has succeeded")
	}
	return nil
}
