package apptest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/clientcheck"
	"quoin.dev/quoin/robustness/plan"
)

// crashLoopExits is the number of exits on a healthy cluster that make a crash loop.
const crashLoopExits = 3

// trial is one fault on a fresh instance of the service.
type trial struct {
	// kind is zero if no fault is selected. rank is the index of the trial among those of its kind.
	kind Kind
	rank int

	// The fields below are its outcome. It has none if the fault does not apply.
	verdict
	target   string
	findings []history.ClientFinding
	lanes    []history.Lane
	record   *history.Record
	// last means that further trials would be of no use, and disturbed that the service exited or did not start its routine before the fault.
	last, disturbed bool
	announced       bool
}

func (tr *trial) name() string {
	if tr.rank > 0 {
		return fmt.Sprint(tr.kind.Name, "-", tr.rank+1)
	}
	return cmp.Or(tr.kind.Name, "none")
}

// perform takes a service through a trial. fresh means that the service has not started yet.
func (r *trials) perform(s *service, tr *trial, first, fresh bool) {
	var started int
	var startErr, err error
	began, before := time.Now(), len(s.faults)
	ready := make(chan struct{})
	wait := s.control.start(s.running, func(own context.Context) {
		select {
		case <-own.Done():
			return
		case <-ready:
		}
		if startErr != nil || tr.kind.Name == "" {
			return
		}
		if fresh {
			err = r.learn(own, s, first)
		}
		if err == nil {
			err = r.inject(own, s, tr)
		}
	})
	if fresh {
		started, startErr = r.startService(s, first)
	}
	close(ready)
	wait()
	if s.control.takenOver.Load() {
		err = nil
	}
	err = cmp.Or(startErr, err)
	if tr.last = s.control.takenOver.Load() || tr.kind.Name == ""; tr.last && err == nil { // The service injects its own faults, if any.
		_ = sleep.For(s.running, r.For-time.Since(began)) // checked below
	}
	s.control.close()
	if err == nil {
		err = s.heal(s.running)
	}
	switch err = cmp.Or(context.Cause(s.running), err); {
	case errors.Is(err, errNotApplicable):
	case isUnmet(err):
		tr.verdict = inconclusive("%s was not tested, because %v. %s", tr.name(), err, untestedAdvice(tr))
	case err != nil && !s.injected.Load():
		tr.verdict, tr.disturbed, tr.last = r.notReady(s, first, started, err), isDisturbed(err), true
	case err != nil:
		tr.verdict, tr.findings = unfinished(err), s.checker.Findings(r.Recovery/2)
	default:
		tr.verdict = r.judge(s, tr, s.faults[before:])
	}
	if s.active != nil {
		s.finish("active until the trial ended", false)
	}
	tr.lanes = s.checker.Lanes()
}

var errNotApplicable = errors.New("the fault does not apply to the service")

// inject aims the fault of a trial at the service, and heals it once each regular request has had to meet it.
func (r *trials) inject(own context.Context, s *service, tr *trial) error {
	aims, _ := tr.kind.aimsIn(r.survey.routine)
	if len(aims) == 0 {
		return errNotApplicable
	}
	routine := s.checker.Routine()
	aim, ok := aims[tr.rank].in(routine, r.survey.routine)
	if !ok {
		return unmet("the service no longer has its " + aims[tr.rank].String())
	}
	tr.target = aim.String()
	step := tr.kind.plan(rand.New(rand.NewPCG(r.Seed, uint64(crc32.ChecksumIEEE([]byte(tr.name()))))), r.Calm)
	switch period := plan.Duration(routine.Period); {
	case tr.kind.long:
		step.For = max(step.For, period)
	case aim.isLease && r.Instances > 1: // The next leader must begin its work, and the former one overstay.
		step.For += 2*period + plan.Duration(clientcheck.StepDownTime)
	default:
		step.For += period
	}
	timeout := max(r.For, minReachTimeout)
	f := &injection{kind: tr.kind, step: step, aim: aim, timeout: timeout}
	if aim.isLease && !aim.lease.Rewritten {
		return s.expireInUse(own, f)
	}
	return s.carryOut(s.running, own, f, timeout)
}

// expireInUse carries out lost-lease. If the service was about to let go of the lease anyway, it takes the next one, until f.timeout has passed.
func (s *service) expireInUse(own context.Context, f *injection) error {
	for began := time.Now(); ; {
		if err := s.carryOut(s.running, own, f, 0); err != nil || s.faults[len(s.faults)-1].Reached != "" {
			return err
		}
		next, found := f.aim, false
		hasNext := func() bool { next.lease, found = s.checker.Successor(f.aim.lease); return found }
		if time.Since(began) > f.timeout || !await(own, f.timeout, hasNext) {
			return nil
		}
		f = &injection{kind: f.kind, step: f.step, aim: next, timeout: f.timeout}
	}
}

// judge waits for the service to recover from the faults of a trial, which are healed, and runs the check.
func (r *trials) judge(s *service, tr *trial, faults []history.Fault) verdict {
	var tested []string
	var last history.Fault
	for _, last = range faults {
		if last.Reached != "" && last.Proof != "" && !slices.Contains(tested, last.Kind) {
			tested = append(tested, last.Kind)
		}
	}
	healed := time.Now()
	recovered := len(faults) == 0 || r.awaitRecovery(s, healed) && !s.checker.Idle()
	tr.findings = s.checker.Findings(r.Recovery / 2)
	awaited := cmp.Or(s.checker.Undecided(), "steady traffic, other than puts by etcdctl or quoinctl")
	crash, spoiled := s.unstable(healed), s.checker.Spoiled()
	crashLoop := !recovered && crash != nil && len(s.exitsSince(healed)) >= crashLoopExits*r.Instances
	var checkErr error
	if r.Check != "" && s.running.Err() == nil {
		var failures []history.ClientFinding
		failures, checkErr = r.runCheck(s, last)
		tr.findings = append(tr.findings, failures...)
		slices.SortStableFunc(tr.findings, history.ClientFinding.CompareSeverity)
	}
	switch {
	case s.running.Err() != nil:
		return unfinished(context.Cause(s.running))
	case s.strayed.Load():
		tr.last = true
		return inconclusive("An instance has used the URLs that the members advertise, so the lab cannot tell who sent what. " +
			"With --instances, turn off the client's discovery of members, such as AutoSyncInterval.")
	case crashLoop && crash.status == 0:
		return inconclusive("After the fault, the command keeps exiting with code 0. --for needs a service that stays in the foreground.")
	case crashLoop:
		tr.findings = slices.DeleteFunc(tr.findings, func(f history.ClientFinding) bool { return f.Fails }) // They are its consequences.
		return failed("The command does not stay up after %s, although the cluster is healthy again: it %s. %s", last.Kind, crash, baselineAdvice)
	case spoiled != "":
		return inconclusive("The lab rewrote %.80q, and the service's next write of it failed its comparison. Add --no-writes.", spoiled)
	case len(tr.findings) > 0 && tr.findings[0].Fails:
		return failed("%s", tr.findings[0].Evidence)
	case checkErr != nil:
		tr.last = true
		return unfinished(checkErr)
	case !recovered:
		return inconclusive("Nothing shows that the service's whole routine runs again after %s: the lab still waits for %s. "+
			"If it uses the cluster rarely or recovers slowly, raise --learn and --recovery.", last.Kind, awaited)
	case len(tested) > 0:
		return passed("The service's traffic shows no failure after %s.", strings.Join(tested, ", "))
	case len(faults) > 0:
		return inconclusive("%s was not tested, because it did not reach the service. %s", tr.name(), untestedAdvice(tr))
	}
	return inconclusive("The command ran, but no fault reached a client. Use the cluster after `quoin-lab inject FAULT`, or select --faults.")
}

func untestedAdvice(tr *trial) string {
	if tr.target != "" {
		return "If its " + tr.target + " is rare, raise --for. If that belongs only to its startup, raise --learn."
	}
	return "Raise --for, or leave it out of --faults."
}
