package apptest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/history"
)

const (
	restartDelay = time.Second
	// minStartup is the least time for which a service may compile or start before its first successful request.
	minStartup = 30 * time.Second
	// minLearn lets a request be repeated a few times, and maxLearn lets a lease with a TTL of a minute be renewed.
	minLearn, maxLearn = 5 * time.Second, 30 * time.Second
	// checkInterval is the time between two evaluations of the findings.
	checkInterval = time.Second / 2
	// quietTime is how long nothing must be left to recover before the run ends early.
	quietTime = 5 * time.Second
	// crashLoopExits is the number of exits on a healthy cluster that make a crash loop.
	crashLoopExits = 3
)

// DefaultLearn returns Options.Learn for a duration of Options.For.
func DefaultLearn(duration time.Duration) time.Duration {
	return min(max(duration/6, minLearn), maxLearn, duration/2)
}

// service keeps the command running, as a service manager would.
type service struct {
	in *injector

	mu sync.Mutex // guards the fields below
	// stopped means that the run has finished, and restarting that the lab is ending the current process.
	stopped, restarting bool
	exits               []exit
}

// supervise runs the command until stop is called, or until it exits before the first fault.
func (s *service) supervise(ctx context.Context) error {
	for {
		started := time.Now()
		status, err := s.in.supervisor.Run()
		if err != nil || ctx.Err() != nil || !s.exited(exit{status, started, time.Now()}) || sleep.For(ctx, restartDelay) != nil {
			return err
		}
	}
}

// exited handles the end of a process, and reports whether another one follows.
func (s *service) exited(e exit) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || s.restarting {
		s.restarting = false
		return !s.stopped
	}
	s.exits = append(s.exits, e)
	if !s.in.injected.Load() {
		return false
	}
	s.in.checker.Exited(e.String())
	s.in.timeline.note("the command %s; restarting it, as a supervisor would", e)
	return true
}

// restart replaces the process. The new one must bring back the watches and registrations of the old.
func (s *service) restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.restarting = true
	s.in.supervisor.End()
	s.in.checker.Restarted()
}

func (s *service) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	s.in.supervisor.Stop()
}

func (s *service) exitsSince(t time.Time) []exit {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.exits), func(e exit) bool { return e.at.Before(t) })
}

// unstable returns the last exit, unless the next process has run for long enough to count as recovered. A process that exits on a
// healthy cluster sets the measure for that.
func (s *service) unstable(healed time.Time) *exit {
	exits := s.exitsSince(time.Time{})
	if len(exits) == 0 {
		return nil
	}
	last := exits[len(exits)-1]
	probation := quietTime
	if last.started.After(healed) {
		probation += 2 * last.at.Sub(last.started)
	}
	if time.Since(last.at) > probation {
		return nil
	}
	return &last
}

// settle waits while a finding would fail the run. A further fault could hide it, or get the blame.
func (s *service) settle(ctx context.Context) {
	for announced := false; ; announced = true {
		open := slices.DeleteFunc(s.in.checker.Unrecovered(), func(f history.ClientFinding) bool { return !f.Fails })
		if len(open) == 0 {
			return
		}
		if !announced {
			s.in.timeline.note("the next fault waits for a recovery from %s", describeOpen(open))
		}
		if sleep.For(ctx, checkInterval) != nil {
			return
		}
		s.in.extension.Add(int64(checkInterval))
	}
}

// awaitFaults returns when t.For has passed, or when the service has failed for certain. The extension is at most t.Recovery.
func (t *Test) awaitFaults(ctx context.Context, s *service) {
	for began := time.Now(); time.Since(began) < t.For+min(time.Duration(s.in.extension.Load()), t.Recovery); {
		if s.in.checker.Failed(t.Recovery) || sleep.For(ctx, checkInterval) != nil {
			return
		}
	}
}

// runService injects faults for t.For, allows time to recover, and stops the command.
func (t *Test) runService(ctx context.Context, c *control, serve func(context.Context)) (o outcome, err error) {
	in := c.injector
	s := &service{in: in}
	in.restartService = s.restart
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	due, endFaults := context.WithCancel(running)
	defer endFaults()
	faults := t.schedule(t.Learn)
	faults.settle = s.settle
	scheduled := c.startSchedule(running, due, faults)
	serve(running)
	supervised := make(chan error, 1)
	if len(t.Command) == 0 {
		supervised <- nil
	} else {
		go func() { supervised <- s.supervise(running); cancel() }()
	}

	if await(running, max(t.For, minStartup), in.checker.Started) {
		t.awaitFaults(running, s)
	}
	endFaults()
	scheduled()
	if c.close(); running.Err() == nil && in.heal(running) == nil && in.injected.Load() {
		healed := in.timeline.started.Add(in.faults[len(in.faults)-1].Healed)
		if o.unproven = !t.awaitRecovery(running, s, healed); o.unproven && len(s.exitsSince(healed)) >= crashLoopExits {
			o.crashLoop = s.unstable(healed)
		}
	}
	o.service, o.findings, o.lanes = true, in.checker.Findings(t.Recovery/2), in.checker.Lanes()
	o.unproven, o.spoiled = o.unproven || in.checker.Idle(), in.checker.Spoiled()
	completed := running.Err() == nil
	s.stop()
	if completed {
		if len(t.Command) > 0 {
			in.timeline.note("stopping the command")
		}
		cancel()
		<-supervised
		return o, nil
	}
	if in.active != nil {
		in.finish("active until the run ended", false)
	}
	if err := errors.Join(<-supervised, ctx.Err()); err != nil {
		return o, err
	}
	o.exit = &s.exitsSince(time.Time{})[0]
	return o, nil
}

// awaitRecovery reports whether the routine runs again, before the service has failed for certain or t.Recovery has passed. It watches for
// at least as long after the last fault as it has learned before the first, since a service may resume only briefly.
func (t *Test) awaitRecovery(ctx context.Context, s *service, lastFault time.Time) bool {
	in, healed := s.in, time.Now()
	if in.checker.Failed(t.Recovery) {
		return false
	}
	in.timeline.note("no more faults; the command has up to %s to recover", t.Recovery)
	var announced string
	for quiet, limit := healed, max(t.Recovery, t.Learn)+quietTime; time.Since(healed) < limit && !in.checker.Failed(t.Recovery); {
		// A warning is not worth the full wait.
		open := slices.DeleteFunc(in.checker.Unrecovered(), func(f history.ClientFinding) bool {
			return !f.Fails && min(time.Since(healed), time.Since(in.timeline.started)-f.At) > t.Recovery/2
		})
		for _, f := range open { // A long lease may expire late, and its holder still needs the time to react.
			limit = max(limit, min(in.timeline.started.Add(f.At).Sub(healed)+t.Recovery*2/3, 2*t.Recovery))
		}
		undecided := in.checker.Undecided()
		if undecided {
			limit = max(limit, min(time.Since(healed)+2*quietTime, 2*t.Recovery))
		}
		if len(open) > 0 || undecided || in.checker.Idle() || s.unstable(healed) != nil {
			quiet = time.Now()
		}
		if text := describeOpen(open); text != "" && text != announced {
			announced = text
			in.timeline.note("not recovered yet: %s", text)
		}
		if time.Since(quiet) >= quietTime && time.Since(lastFault) >= t.Learn || sleep.For(ctx, checkInterval) != nil {
			return true
		}
	}
	return false
}

func describeOpen(findings []history.ClientFinding) string {
	var list []string
	for _, f := range findings {
		list = append(list, strings.TrimSpace(f.Name+" "+f.Key))
	}
	return strings.Join(list, ", ")
}
