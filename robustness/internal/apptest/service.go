package apptest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"quoin.dev/pkg/sleep"
)

const restartDelay = time.Second

// service keeps the instances on a stage running, as a service manager would.
type service struct {
	*stage
	// running ends with the stage, or when an instance exits before the first fault.
	running context.Context
	end     context.CancelCauseFunc
	loops   sync.WaitGroup

	mu sync.Mutex // guards the fields below
	// stopped means that the trial has finished, and restarting that the lab is ending the current process of an instance.
	stopped    bool
	restarting map[int]bool
	exits      []exit
}

// earlyExit is the cause of service.running if an instance has exited before the first fault.
type earlyExit struct{ exit }

func (e earlyExit) Error() string { return "the command " + e.exit.String() }

func newService(st *stage) *service {
	s := &service{stage: st, restarting: map[int]bool{}}
	s.running, s.end = context.WithCancelCause(st.ctx)
	st.restartService = s.restart
	st.onClose(s.stop)
	return s
}

// launch runs an instance until the stage is closed. A service that runs elsewhere has none.
func (s *service) launch(instance int) {
	if instance >= len(s.instances) {
		return
	}
	s.loops.Go(func() {
		for {
			started := time.Now()
			status, err := s.instances[instance].Run()
			if err != nil {
				s.end(err)
			}
			if s.running.Err() != nil || !s.exited(instance, exit{status, started, time.Now()}) || sleep.For(s.running, restartDelay) != nil {
				return
			}
		}
	})
}

// exited handles the end of a process, and reports whether another one follows.
func (s *service) exited(instance int, e exit) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || s.restarting[instance] {
		s.restarting[instance] = false
		return !s.stopped
	}
	if !s.injected.Load() {
		s.end(earlyExit{e})
		return false
	}
	s.exits = append(s.exits, e)
	s.checker.Exited(instance, e.String())
	subject := "the command"
	if len(s.instances) > 1 {
		subject = fmt.Sprint("instance ", instance+1)
	}
	s.timeline.note("%s %s; restarting it, as a supervisor would", subject, e)
	return true
}

// restart replaces the processes. The new ones must bring back the watches and registrations of the old.
func (s *service) restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, instance := range s.instances {
		s.restarting[i] = true
		instance.End()
	}
	s.checker.Restarted()
}

func (s *service) stop() error {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	s.end(nil)
	for _, instance := range s.instances {
		instance.Stop()
	}
	s.loops.Wait()
	return nil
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
