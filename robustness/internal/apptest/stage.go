package apptest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/clientcheck"
	"quoin.dev/quoin/robustness/internal/relay"
)

// stage is a cluster, and the processes that use it. They are not started yet.
type stage struct {
	*injector
	// ctx ends with the stage, or with the cause that makes it inconclusive.
	ctx     context.Context
	control *control
	// instances is empty for a service that runs elsewhere.
	instances []runner
	// check runs Options.Check until it exits or ctx is done, and returns when it has copied all of its output.
	check func(ctx context.Context, fault string, output io.Writer) (syscall.WaitStatus, error)
	// checking is set while that runs. Any other request to the ports of no instance sets strayed.
	checking, strayed atomic.Bool
	// cleanups run in reverse order.
	cleanups []func() error
}

// place says where a stage belongs in a run.
type place struct {
	// job counts from 0.
	job int
	// name is that of the trial, or empty if the run has only one stage. labeled means that other trials run beside it.
	name    string
	labeled bool
}

// opener returns a stage whose members serve clients. The caller closes it, even after an error.
type opener func(context.Context, place) (*stage, error)

// newStage returns one without members and processes.
func (t *Test) newStage(ctx context.Context, p place) *stage {
	ctx, abort := context.WithCancelCause(ctx)
	started := time.Now()
	policy := clientcheck.Policy{Ignore: t.Ignore, FailOn: t.FailOn, Lenient: t.For == 0}
	s := &stage{ctx: ctx, injector: &injector{
		cluster:  &cluster{user: t.User, abort: abort},
		timeline: &timeline{started: started, stderr: t.Stderr},
		checker:  clientcheck.New(func() time.Duration { return time.Since(started) }, policy, t.Instances),
		utl:      t.utl, skipped: map[string]string{}, learns: t.For > 0, rewrites: t.For > 0 && !t.NoWrites,
	}}
	if p.labeled {
		s.timeline.label = p.name
	}
	s.control = newControl(s.injector)
	s.net = relay.New(func(e relay.Event) {
		if e.Client == t.Instances && e.Kind == relay.Request && !s.checking.Load() {
			s.strayed.Store(true)
		}
		s.checker.Observe(e)
	})
	s.onClose(func() error { abort(nil); return nil })
	return s
}

func (s *stage) onClose(cleanup func() error) { s.cleanups = append(s.cleanups, cleanup) }

// close stops all processes. It returns why the stage was aborted, or else the error of a cleanup.
func (s *stage) close() error {
	cause := context.Cause(s.ctx)
	var err error
	for _, cleanup := range slices.Backward(s.cleanups) {
		err = errors.Join(err, cleanup())
	}
	return cmp.Or(cause, err)
}

// open is the opener of real stages.
func (w *workspace) open(ctx context.Context, p place) (*stage, error) {
	s, a := w.newStage(ctx, p), w.addresses[p.job]
	s.supervisor = w.supervisor
	if w.tls != nil {
		s.net.UseTLS(w.tls)
	}
	if err := w.startCluster(s, p); err != nil {
		return s, err
	}
	ready := s.timeline.note
	if p.name != "" {
		ready = s.timeline.record
	}
	ready("%s %s is ready at %s; seed %d", w.server.Name, w.server.Version, a.endpoints(0), w.Seed)
	if !a.listen.IsLoopback() && w.User == nil && w.TLS != MutualTLS {
		s.timeline.note("any host that reaches %s can use the cluster; --auth requires a password", a.listen)
	}
	if w.Timeout > 0 {
		timeout := time.AfterFunc(w.Timeout, func() {
			w.abort(fmt.Errorf("the command was still running after --timeout %s. Check whether it hangs after a fault, or raise the timeout", w.Timeout))
		})
		s.onClose(func() error { timeout.Stop(); return nil })
	}
	controlURL, err := s.serveControl(a)
	if err != nil {
		return s, err
	}
	return s, w.addProcesses(s, p, controlURL)
}

func (w *workspace) startCluster(s *stage, p place) error {
	dir, err := os.MkdirTemp(w.dir, "cluster-")
	if err != nil {
		return err
	}
	s.onClose(func() error {
		defer s.net.Close()
		return errors.Join(s.kill(), os.RemoveAll(dir))
	})
	logDir := dir
	if w.logDir != "" {
		logDir = filepath.Join(w.logDir, p.name)
		if err := os.MkdirAll(logDir, 0o755); err != nil {
			return err
		}
	}
	advertised := 0
	if w.Instances > 1 { // An instance that asks the members for their URLs must not pass for another.
		advertised = w.Instances
	}
	if err := s.create(s.ctx, w.server, dir, logDir, w.addresses[p.job], advertised); err != nil {
		return err
	}
	if err := s.start(s.ctx); err != nil {
		return err
	}
	if w.User != nil {
		if err := s.enableAuth(s.ctx); err != nil {
			return err
		}
	}
	s.snapshot.path = filepath.Join(dir, "snapshot.db")
	if w.utl != "" {
		if err := s.saveSnapshot(s.ctx); err != nil {
			return err
		}
	}
	s.follow(s.ctx)
	return s.recover(s.ctx)
}

func (s *stage) serveControl(a addresses) (url string, err error) {
	listener, err := net.Listen("tcp", a.local(0))
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithCancel(s.ctx)
	s.control.interrupt = cancel
	server := &http.Server{Handler: s.control.handler(ctx), ReadHeaderTimeout: settleTimeout}
	go func() { _ = server.Serve(listener) }() // It returns when the server is closed.
	s.onClose(server.Close)
	return a.controlURL(listener.Addr().(*net.TCPAddr).Port), nil
}

// record returns what has happened on the stage, without a verdict.
func (t *Test) record(s *stage) *history.Record {
	r := t.newRecord(s.timeline.started)
	r.Faults, r.Command.Timeline = slices.Clone(s.faults), s.timeline.lines()
	for _, m := range s.members {
		r.Members = append(r.Members, history.Member{
			Name: m.Name, Program: t.server.Name + " " + t.server.Version, Address: m.Endpoint(), LogFile: filepath.Base(m.LogFile),
		})
	}
	return r
}
