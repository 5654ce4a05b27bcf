// Package apptest implements `quoin-lab exec`: it runs an application against a cluster on loopback, and injects the faults that clients
// must handle.
//
// Clients and peers reach the members through package relay, which also shows what the application does. One fault is active at a time,
// by a seeded schedule or on the application's request. A fault counts only if it took effect and reached a client.
package apptest

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"quoin.dev/quoin/internal/sleep"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/binaries"
	"quoin.dev/quoin/robustness/internal/relay"
	"quoin.dev/quoin/robustness/internal/supervisor"
)

// Scenario is the name of these runs in the reports.
const Scenario = "exec"

// drainTimeout bounds the wait for the end of the output, which a process that escaped the cleanup could keep open.
const drainTimeout = time.Minute

// Options describe a run.
type Options struct {
	Command []string
	// Server is the members' binary. The default is the quoin next to this executable, or else in PATH.
	Server string
	// Ports are the client ports of the first members. The others get free ones.
	Ports []int
	// Faults are injected in an order that Seed determines, with at least Calm between two.
	Faults []Kind
	Seed   uint64
	Calm   time.Duration
	// Timeout, unless it is 0, bounds the command.
	Timeout time.Duration
	// Stdout and Stderr receive the command's output. Stderr also receives the lab's notes, concurrently.
	Stdout, Stderr io.Writer
}

// Test is a run whose options have been checked.
type Test struct {
	Options
	server    history.Binary
	utl       string
	addresses []string
}

// Prepare checks the options, and reserves the client ports until ctx is done. It starts nothing.
func Prepare(ctx context.Context, o Options) (t *Test, err error) {
	t = &Test{Options: o}
	if _, err := exec.LookPath(o.Command[0]); err != nil {
		return nil, fmt.Errorf("cannot run the command %s: %w", o.Command[0], errors.Unwrap(err))
	}
	path := cmp.Or(o.Server, binaries.Find(binaries.Quoin, nil))
	if path == "" {
		if path, err = exec.LookPath(binaries.Quoin); err != nil {
			return nil, errors.New("quoin is neither next to quoin-lab nor in PATH: name a quoin or etcd binary with --server")
		}
	}
	if t.server, err = binaries.Server(ctx, path); err != nil {
		return nil, err
	}
	for _, name := range []string{t.server.Name + "utl", "quoinutl", "etcdutl"} {
		t.utl = cmp.Or(t.utl, binaries.Find(name, []history.Binary{t.server}))
	}
	if t.utl == "" && slices.ContainsFunc(o.Faults, func(k Kind) bool { return k.Name == restore }) {
		return nil, errNoUtl
	}
	t.addresses, err = reservePorts(ctx, o.Ports)
	return t, err
}

func (t *Test) endpoints() string { return "http://" + strings.Join(t.addresses, ",http://") }

// Run runs the command and cleans up. It keeps the server logs in logDir, unless that is empty.
func (t *Test) Run(ctx context.Context, logDir string) *history.Record {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	r := &history.Record{Scenario: Scenario, Seed: t.Seed, Started: time.Now(), Lab: binaries.Lab(), Binaries: []history.Binary{t.server}}
	in := &injector{
		cluster: &cluster{net: relay.New(), abort: abort}, timeline: &timeline{started: r.Started, stderr: t.Stderr},
		utl: t.utl, skipped: map[string]string{},
	}
	status, err := t.run(ctx, in, logDir)
	r.Duration, r.Faults = time.Since(r.Started), in.faults
	if err = cmp.Or(context.Cause(ctx), err); err != nil {
		r.Inconclusive = "The run did not finish: " + err.Error()
	} else {
		in.timeline.note("the command %s", describeExit(status))
		outcome{status, in.net.Traffic(relay.All).Requests, t.Faults, in.skipped}.decide(r)
	}
	for _, m := range in.members {
		r.Members = append(r.Members, history.Member{Name: m.Name, Program: t.server.Name + " " + t.server.Version, Address: m.Endpoint(), LogFile: filepath.Base(m.LogFile)})
	}
	r.Command = &history.Command{Args: t.Command, Timeline: in.timeline.lines()}
	return r
}

// run owns the resources of a run.
func (t *Test) run(ctx context.Context, in *injector, logDir string) (status syscall.WaitStatus, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer listener.Close()
	dir, err := os.MkdirTemp("", "quoin-lab-exec-")
	if err != nil {
		return 0, fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	defer os.RemoveAll(dir) // in case the supervisor cannot
	control := &control{token: rand.Text(), injector: in}
	if in.supervisor, err = supervisor.Start(dir, t.Command, environment(t.endpoints(), "http://"+listener.Addr().String(), control.token)); err != nil {
		return 0, err
	}
	drained := t.copyOutput(in)
	defer func() {
		err = cmp.Or(err, in.kill(), in.supervisor.Close())
		in.net.Close()
		drained(ctx)
	}()
	if err := in.create(ctx, t.server, dir, cmp.Or(logDir, dir), t.addresses); err != nil {
		return 0, err
	}
	if err := in.recover(ctx); err != nil {
		return 0, err
	}
	if in.snapshot.path = filepath.Join(dir, "snapshot.db"); t.utl != "" {
		if err := in.saveSnapshot(ctx); err != nil {
			return 0, err
		}
	}
	in.timeline.note("%s %s is ready at %s; seed %d", t.server.Name, t.server.Version, t.endpoints(), t.Seed)
	return t.runCommand(ctx, control, listener)
}

// copyOutput starts to copy the command's output, and returns a function that waits for its end.
func (t *Test) copyOutput(in *injector) (drained func(context.Context)) {
	var copies sync.WaitGroup
	start := func(to io.Writer, from *os.File, source string) {
		copies.Go(func() {
			defer from.Close()
			if err := in.timeline.copy(to, from, source); err != nil {
				in.abort(err)
			}
		})
	}
	start(t.Stdout, in.supervisor.Stdout, "stdout")
	start(t.Stderr, in.supervisor.Stderr, "stderr")
	return func(ctx context.Context) {
		done, cancel := context.WithTimeout(context.Background(), drainTimeout)
		go func() { copies.Wait(); cancel() }()
		select {
		case <-done.Done():
		case <-ctx.Done():
			_ = sleep.For(done, time.Second) // An aborted run does not wait for a slow reader.
		}
	}
}

// runCommand injects faults until the command exits. It stops the command when ctx is done.
func (t *Test) runCommand(ctx context.Context, c *control, listener net.Listener) (syscall.WaitStatus, error) {
	in := c.injector
	if t.Timeout > 0 {
		defer time.AfterFunc(t.Timeout, func() {
			in.abort(fmt.Errorf("the command was still running after --timeout %s. Check whether it hangs after a fault, or raise the timeout", t.Timeout))
		}).Stop()
	}
	defer context.AfterFunc(ctx, in.supervisor.Stop)()

	faults, stopFaults := context.WithCancel(ctx)
	waits, stopSchedule := context.WithCancel(faults)
	var schedule sync.WaitGroup
	schedule.Go(func() { in.runSchedule(faults, waits, steps(t.Faults, t.Seed, t.Calm)) })
	c.takeOver = func() {
		if waits.Err() == nil && len(t.Faults) > 0 {
			in.timeline.note("the command controls the faults from now on")
		}
		stopSchedule()
		schedule.Wait()
	}
	server := &http.Server{Handler: c.handler(faults), ReadHeaderTimeout: settleTimeout}
	go server.Serve(listener)
	defer server.Close()

	status, err := in.supervisor.Run()
	stopFaults()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.takeOver(); in.active != nil {
		in.finish("active until the command exited", false)
	}
	return status, err
}
