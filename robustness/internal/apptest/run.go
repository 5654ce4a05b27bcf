// Package apptest implements `quoin-lab exec`: it runs an application against a cluster on loopback, and injects the faults that clients
// must handle.
//
// Clients and peers reach the members through package relay, which also shows what the application does. One fault is active at a time,
// by a seeded schedule or on the application's request. A fault counts only if it took effect and reached a client.
// Package clientcheck derives findings from the traffic.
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
	"sync"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/binaries"
	"quoin.dev/quoin/robustness/internal/clientcheck"
	"quoin.dev/quoin/robustness/internal/relay"
	"quoin.dev/quoin/robustness/internal/supervisor"
)

// Scenario is the name of these runs in the reports.
const Scenario = "exec"

// drainTimeout bounds the wait for the end of the output, which a process that escaped the cleanup could keep open.
const drainTimeout = time.Minute

// Options describe a run.
type Options struct {
	// Command is empty for a service that runs elsewhere, which needs For.
	Command []string
	// Server is the members' binary. The default is the quoin next to this executable, or else in PATH.
	Server string
	// Ports are the client ports of the first members. The others get free ones.
	Ports []int
	// Listen is the IP address for clients, and Advertise the host in their URLs. The defaults are Loopback and Listen.
	Listen, Advertise string
	// User, if set, enables authentication.
	User *User
	// TLS is "", MutualTLS or ServerTLS. TLSDir receives the clients' files, and defaults to a temporary directory.
	TLS, TLSDir string
	// For, unless it is 0, runs the command as a service: faults begin for that long, and it then has at most Recovery to recover.
	// Learn is the part of For before the first fault; see DefaultLearn.
	For, Learn, Recovery time.Duration
	// NoWrites keeps the lab from rewriting the keys that a service watches.
	NoWrites bool
	// Ignore omits findings, and FailOn makes them fail the run.
	Ignore, FailOn clientcheck.Selection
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
	addresses addresses
}

// Prepare checks the options, and reserves the client ports until ctx is done. It starts nothing.
func Prepare(ctx context.Context, o Options) (t *Test, err error) {
	t = &Test{Options: o}
	if len(o.Command) > 0 {
		if _, err := exec.LookPath(o.Command[0]); err != nil {
			return nil, fmt.Errorf("cannot run the command %s: %w", o.Command[0], errors.Unwrap(err))
		}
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
	for _, k := range o.Faults {
		switch {
		case k.Name == restore && t.utl == "":
			return nil, errNoUtl
		case k.Name == expiredToken && o.User == nil:
			return nil, errNoAuth
		case k.Name == startupOutage && (o.For == 0 || len(o.Command) == 0):
			return nil, errNoService
		}
	}
	if o.TLSDir != "" {
		if t.TLSDir, err = filepath.Abs(o.TLSDir); err == nil {
			err = os.MkdirAll(t.TLSDir, 0o755)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot create --tls-dir: %w", err)
		}
	}
	t.addresses, err = reserveAddresses(ctx, o)
	return t, err
}

func (t *Test) schedule(warmUp time.Duration) schedule {
	return schedule{kinds: t.Faults, seed: t.Seed, warmUp: warmUp, calm: t.Calm, learn: t.Learn, service: t.For > 0}
}

// Run runs the command and cleans up. It keeps the server logs in logDir, unless that is empty.
func (t *Test) Run(ctx context.Context, logDir string) *history.Record {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	r := &history.Record{Scenario: Scenario, Seed: t.Seed, Started: time.Now(), Lab: binaries.Lab(), Binaries: []history.Binary{t.server}}
	policy := clientcheck.Policy{Ignore: t.Ignore, FailOn: t.FailOn, Lenient: t.For == 0}
	checker := clientcheck.New(func() time.Duration { return time.Since(r.Started) }, policy)
	in := &injector{
		cluster: &cluster{net: relay.New(checker.Observe), user: t.User, abort: abort}, timeline: &timeline{started: r.Started, stderr: t.Stderr},
		checker: checker, utl: t.utl, skipped: map[string]string{}, learns: t.For > 0, rewrites: t.For > 0 && !t.NoWrites,
	}
	o, err := t.run(ctx, in, logDir)
	err = cmp.Or(context.Cause(ctx), err)
	r.Duration, r.Faults = time.Since(r.Started), in.faults
	if err != nil || o.service && o.exit != nil || o.crashLoop != nil || o.spoiled != "" { // The command had no chance to recover.
		for i := range o.findings {
			o.findings[i].Fails = false
		}
	}
	if err != nil {
		r.Inconclusive = "The run did not finish: " + err.Error()
	} else {
		if o.exit != nil {
			in.timeline.note("the command %s", o.exit)
		}
		o.requests, o.selected, o.skipped = in.net.Traffic(relay.All).Requests, t.Faults, in.skipped
		o.served, o.hasRoutine, o.tlsAdvice = checker.Served(), in.hasRoutine, tlsAdvice(t.TLS, in.net.HandshakeFailure())
		o.decide(r)
	}
	for _, m := range in.members {
		r.Members = append(r.Members, history.Member{Name: m.Name, Program: t.server.Name + " " + t.server.Version, Address: m.Endpoint(), LogFile: filepath.Base(m.LogFile)})
	}
	r.Command = &history.Command{Args: t.Command, Timeline: in.timeline.lines(), Findings: o.findings, Lanes: o.lanes}
	return r
}

// run owns the resources of a run.
func (t *Test) run(ctx context.Context, in *injector, logDir string) (o outcome, err error) {
	listener, err := net.Listen("tcp", t.addresses.local(0))
	if err != nil {
		return o, err
	}
	defer listener.Close()
	dir, err := os.MkdirTemp("", "quoin-lab-exec-")
	if err != nil {
		return o, fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	defer os.RemoveAll(dir) // in case the supervisor cannot
	control := &control{token: rand.Text(), injector: in}
	env := environment(t.addresses, t.User, t.addresses.controlURL(listener.Addr().(*net.TCPAddr).Port), control.token)
	if t.TLS != "" {
		config, err := generateTLS(t.TLS, dir, cmp.Or(t.TLSDir, dir), t.addresses)
		if err != nil {
			return o, err
		}
		in.net.UseTLS(config)
		env = append(env, tlsVariables(cmp.Or(t.TLSDir, dir))...)
	}
	in.supervisor, err = supervisor.Start(dir, t.Command, env)
	if err != nil {
		return o, err
	}
	drained := t.copyOutput(in)
	defer func() {
		err = cmp.Or(err, in.kill(), in.supervisor.Close())
		in.net.Close()
		drained(ctx)
	}()
	if err := t.startCluster(ctx, in, dir, cmp.Or(logDir, dir)); err != nil {
		return o, err
	}
	if t.Timeout > 0 {
		defer time.AfterFunc(t.Timeout, func() {
			in.abort(fmt.Errorf("the command was still running after --timeout %s. Check whether it hangs after a fault, or raise the timeout", t.Timeout))
		}).Stop()
	}
	server := &http.Server{ReadHeaderTimeout: settleTimeout}
	defer server.Close()
	serve := func(ctx context.Context) {
		server.Handler = control.handler(ctx)
		go server.Serve(listener)
	}
	if t.For > 0 {
		return t.runService(ctx, control, serve)
	}
	return t.runCommand(ctx, control, serve)
}

func (t *Test) startCluster(ctx context.Context, in *injector, dir, logDir string) error {
	if err := in.create(ctx, t.server, dir, logDir, t.addresses); err != nil {
		return err
	}
	if err := in.start(ctx); err != nil {
		return err
	}
	if t.User != nil {
		if err := in.enableAuth(ctx); err != nil {
			return err
		}
	}
	in.snapshot.path = filepath.Join(dir, "snapshot.db")
	if t.utl != "" {
		if err := in.saveSnapshot(ctx); err != nil {
			return err
		}
	}
	in.follow(ctx)
	if err := in.recover(ctx); err != nil {
		return err
	}
	in.timeline.note("%s %s is ready at %s; seed %d", t.server.Name, t.server.Version, t.addresses.endpoints(), t.Seed)
	if !t.addresses.listen.IsLoopback() && t.User == nil && t.TLS != MutualTLS {
		in.timeline.note("any host that reaches %s can use the cluster; --auth requires a password", t.addresses.listen)
	}
	return nil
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

// commandGrace is how long a command that exits by itself may leave something unrecovered without a warning.
const commandGrace = 5 * time.Second

// runCommand injects faults until the command exits. It stops the command when ctx is done.
func (t *Test) runCommand(ctx context.Context, c *control, serve func(context.Context)) (o outcome, err error) {
	in := c.injector
	// Stopping the command closes its connections, and with them the evidence of a hang.
	inspect := sync.OnceFunc(func() { o.findings, o.lanes = in.checker.Findings(commandGrace), in.checker.Lanes() })
	defer context.AfterFunc(ctx, func() { inspect(); in.supervisor.Stop() })()
	faults, stopFaults := context.WithCancel(ctx)
	c.startSchedule(faults, faults, t.schedule(minWarmUp))
	serve(faults)

	status, err := in.supervisor.Run()
	inspect()
	stopFaults()
	if c.close(); in.active != nil {
		in.finish("active until the command exited", false)
	}
	o.exit = &exit{status: status}
	return o, err
}
