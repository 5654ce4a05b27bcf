package apptest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"quoin.dev/quoin/internal/sleep"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/relay"
)

const (
	restartDelay = time.Second
	// minStartup is the least time for which a service may compile or start before its first request.
	minStartup = 30 * time.Second
	// maxWarmUp lets a service with a TTL of 30 s renew its lease once. Until then, a registration looks like a key that is meant to expire.
	maxWarmUp = 12 * time.Second
	// quietTime is how long nothing must be left to recover before the run ends early.
	quietTime = 5 * time.Second
	// crashLoopExits is the number of exits on a healthy cluster that make a crash loop.
	crashLoopExits = 3
)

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

// runService injects faults for t.For, allows time to recover, and stops the command.
func (t *Test) runService(ctx context.Context, c *control, serve func(context.Context)) (o outcome, err error) {
	in := c.injector
	s := &service{in: in}
	in.restartService = s.restart
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	due, endFaults := context.WithCancel(running)
	defer endFaults()
	warmUp := min(max(t.For/10, minWarmUp), maxWarmUp)
	scheduled := c.startSchedule(running, due, t.schedule(warmUp))
	serve(running)
	supervised := make(chan error, 1)
	go func() { supervised <- s.supervise(running); cancel() }()

	if await(running, max(t.For, minStartup), func() bool { return in.net.Traffic(relay.All).Requests > 0 }) {
		_ = sleep.For(running, t.For)
	}
	endFaults()
	scheduled()
	if c.close(); running.Err() == nil && in.heal(running) == nil && in.injected.Load() {
		o.crashLoop = t.awaitRecovery(running, s)
	}
	o.service, o.findings, o.lanes = true, t.filter(in.checker.Findings(t.Recovery/2)), in.checker.Lanes()
	o.served = in.checker.Served()
	completed := running.Err() == nil
	s.stop()
	if completed {
		in.timeline.note("stopping the command")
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

// awaitRecovery waits until the service has nothing left to recover, or t.Recovery has passed. It returns the last exit of a crash loop.
func (t *Test) awaitRecovery(ctx context.Context, s *service) (crashLoop *exit) {
	in, healed := s.in, time.Now()
	in.timeline.note("no more faults; the command has up to %s to recover", t.Recovery)
	var announced string
	for quiet, limit := healed, t.Recovery; time.Since(healed) < limit; {
		// A warning is not worth the full wait.
		open := slices.DeleteFunc(t.filter(in.checker.Unrecovered()), func(f history.ClientFinding) bool {
			return !f.Fails && time.Since(healed) > t.Recovery/2
		})
		for _, f := range open { // A long lease may expire late, and its holder still needs the time to react.
			limit = min(max(limit, in.timeline.started.Add(f.At).Sub(healed)+t.Recovery*2/3), 2*t.Recovery)
		}
		if len(open) > 0 || in.checker.Expiring() || s.unstable(healed) != nil {
			quiet = time.Now()
		}
		if text := describeOpen(open); text != "" && text != announced {
			announced = text
			in.timeline.note("not recovered yet: %s", text)
		}
		if time.Since(quiet) >= quietTime || sleep.For(ctx, time.Second/2) != nil {
			return nil
		}
	}
	if len(s.exitsSince(healed)) < crashLoopExits {
		return nil
	}
	return s.unstable(healed)
}

func describeOpen(findings []history.ClientFinding) string {
	var keys []string
	for _, f := range findings {
		if f.Key != "" && !slices.Contains(keys, f.Key) {
			keys = append(keys, f.Key)
		}
	}
	return strings.Join(keys, ", ")
}
