package apptest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/internal/clientcheck"
)

// This file brings a service to the point at which its trial can inject the fault.

const (
	// minStartup is the least time for which a service may compile or start before its first successful request.
	minStartup = 30 * time.Second
	// minLearn lets a request be repeated a few times.
	minLearn, maxLearn = 5 * time.Second, 30 * time.Second
	// checkInterval is the time between two evaluations of the traffic.
	checkInterval = time.Second / 2

	coexistAdvice = "Let each process choose its ports and files by $" + jobVariable + " and $" + instanceVariable +
		", or keep the files in $" + dirVariable + "."
	stateAdvice = "Each trial has a new cluster, so the service must not keep state from the last one. Keep its files in $" + dirVariable + "."
)

// DefaultLearn returns Options.Learn for a duration of Options.For.
func DefaultLearn(duration time.Duration) time.Duration {
	return min(max(duration/10, minLearn), maxLearn, duration/2)
}

// survey is what the first trial finds out for the others. It writes each field before it closes the channel above it.
type survey struct {
	started chan struct{}
	startup time.Duration
	// seeder is the checker of the first trial.
	seeder *clientcheck.Checker

	learned chan struct{}
	routine clientcheck.Routine
}

func newSurvey() *survey { return &survey{started: make(chan struct{}), learned: make(chan struct{})} }

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// startService starts one instance after another, and reports how many have had a successful request. The service of the first trial
// starts alone. The others get the keys that were put for it.
func (r *trials) startService(s *service, first bool) (started int, err error) {
	began, timeout := time.Now(), max(r.For, minStartup)
	if !first {
		select {
		case <-r.survey.started:
		case <-s.running.Done():
			return 0, context.Cause(s.running)
		}
		timeout = minStartup + 3*r.survey.startup
		for _, put := range r.survey.seeder.Seeds() {
			err := retry(s.running, "put the keys of the first trial", func(ctx context.Context) error {
				_, err := s.members[0].Put(ctx, put)
				return err
			})
			if err != nil {
				return 0, err
			}
		}
	}
	for ; started < r.Instances; started++ {
		s.launch(started)
		if !await(s.running, timeout, func() bool { return s.checker.Started(started) }) {
			return started, cmp.Or(context.Cause(s.running), errSilent)
		}
		if started == 0 {
			timeout = minStartup + 3*time.Since(began)
		}
	}
	if first {
		r.survey.startup, r.survey.seeder = time.Since(began), s.checker
		close(r.survey.started)
	}
	return started, nil
}

// Reasons for which a trial ends before its fault.
var (
	errSilent       = errors.New("the command had no successful request")
	errNoRoutine    = errors.New("the command has no routine")
	errOtherRoutine = errors.New("the command lacked a part of its routine")
	errAhead        = errors.New("the cluster has not reached that revision")
)

// isDisturbed reports whether a service has gone wrong before its fault, as it would if it shared a port or a file with another process.
func isDisturbed(err error) bool {
	_, exited := errors.AsType[earlyExit](err)
	return exited || errors.Is(err, errSilent) || errors.Is(err, errOtherRoutine) || errors.Is(err, errAhead)
}

// learn watches the service until its routine is known, or until ctx is done. The first trial takes Learn, and longer while something may
// still turn out to be regular. The others stop as soon as they have seen the same.
func (r *trials) learn(ctx context.Context, s *service, first bool) error {
	for began := time.Now(); !r.hasLearned(s, first, time.Since(began)); {
		if err := sleep.For(ctx, checkInterval); err != nil {
			return err
		}
	}
	routine := s.checker.Learn()
	switch {
	case routine.Ahead != "":
		return fmt.Errorf("it watches %s, but %w", routine.Ahead, errAhead)
	case first && routine.Text == "":
		return errNoRoutine
	case first:
		s.timeline.note("the service %s", routine.Text)
		r.survey.routine = routine
		close(r.survey.learned)
	case routine.Lacks(r.survey.routine):
		s.timeline.note("the service %s, unlike in the first trial", cmp.Or(routine.Text, "has no routine"))
		return errOtherRoutine
	default:
		s.timeline.record("the service %s", routine.Text)
	}
	return nil
}

func (r *trials) hasLearned(s *service, first bool, elapsed time.Duration) bool {
	own := s.checker.Routine()
	exhausted := elapsed >= clientcheck.LearnFactor*r.Learn+quietTime
	complete := elapsed >= r.Learn && own.Text != "" && !s.checker.Learning(r.Learn)
	if first {
		return complete || exhausted
	}
	if !isClosed(r.survey.learned) {
		return false
	}
	known := r.survey.routine
	enough := min(r.Learn, max(minLearn, known.Startup+2*checkInterval, 4*known.Period))
	return elapsed >= enough && own.Resembles(known) || complete && !own.Lacks(known) || exhausted
}

// notReady returns the verdict on a trial whose service has not come as far as its fault. started counts the instances that did start.
func (r *trials) notReady(s *service, first bool, started int, err error) verdict {
	early, exited := errors.AsType[earlyExit](err)
	c := r.contactWith(s.stage)
	switch {
	case !isDisturbed(err) && !errors.Is(err, errNoRoutine):
		return unfinished(err)
	case errors.Is(err, errAhead):
		return inconclusive("The service can receive no event: %v. %s", err, stateAdvice)
	case !first:
		return inconclusive("The service ran in the first trial, but in a later one %v before any fault. %s", err, stateAdvice)
	case errors.Is(err, errNoRoutine):
		return inconclusive("The service has shown no routine, so nothing would show its recovery. If its requests are rare, set --learn to " +
			"more than their interval. Puts by etcdctl or quoinctl do not count.")
	case started > 0 && r.Instances > 1:
		return inconclusive("The instances cannot run side by side: one had started, and then %v before any fault. %s", err, coexistAdvice)
	case exited && early.status == 0:
		return inconclusive("The command exits with code 0 by itself. --for needs a service that stays in the foreground; run a test without it.")
	case exited:
		return c.exitedEarly(early.exit)
	case c.served:
		return inconclusive("Nothing shows that the service has started. Puts by etcdctl or quoinctl do not count.")
	}
	return c.unserved("The command ran")
}
