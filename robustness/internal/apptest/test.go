package apptest

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/clientcheck"
)

// This file runs a command that exits by itself, and whose exit code is the verdict.

// commandGrace is how long such a command may leave something unrecovered without a warning.
const commandGrace = 5 * time.Second

// runTest injects faults until the command exits. It stops the command when ctx is done.
func (t *Test) runTest(ctx context.Context, open opener) *history.Record {
	var o testOutcome
	var lanes []history.Lane
	s, err := open(ctx, place{})
	if err == nil {
		// Stopping the command closes its connections, and with them the evidence of a hang.
		inspect := sync.OnceFunc(func() { o.findings, lanes = s.checker.Findings(commandGrace), s.checker.Lanes() })
		o.exit, err = t.awaitExit(s, inspect)
	}
	err = cmp.Or(s.close(), err)
	if err == nil {
		s.timeline.note("the command %s", o.exit)
	}
	r := t.record(s)
	r.Command.Findings, r.Command.Lanes = o.findings, lanes
	if err != nil {
		unfinished(err).addTo(r)
		t.addUntested(r, "the run did not finish")
		return r
	}
	o.contact, o.selected, o.skipped = t.contactWith(s), t.Faults, s.skipped
	o.decide(r)
	return r
}

// awaitExit calls inspect just before the command is stopped, or just after it has exited.
func (t *Test) awaitExit(s *stage, inspect func()) (exit, error) {
	command := s.instances[0]
	defer context.AfterFunc(s.ctx, func() { inspect(); command.Stop() })()
	faults, stopFaults := context.WithCancel(s.ctx)
	s.control.start(faults, func(own context.Context) { schedule{t.Faults, t.Seed, t.Calm}.run(faults, own, s.injector) })
	status, err := command.Run()
	inspect()
	stopFaults()
	s.control.interrupt()
	if s.control.close(); s.active != nil {
		s.finish("active until the command exited", false)
	}
	return exit{status: status}, err
}

// testOutcome is what the verdict on a test depends on.
type testOutcome struct {
	contact
	exit     exit
	findings []history.ClientFinding
	selected []Kind
	skipped  map[string]string
}

// decide adds the verdicts to a record that has its faults: one for the command, and one for each fault that was selected or requested.
func (o testOutcome) decide(r *history.Record) {
	var reached, tested []string
	for _, f := range r.Faults {
		if f.Reached != "" && !slices.Contains(reached, f.Kind) {
			reached = append(reached, f.Kind)
		}
		if f.Reached != "" && f.Proof != "" && o.noticeable(f, r.Duration) && !slices.Contains(tested, f.Kind) {
			tested = append(tested, f.Kind)
		}
	}
	o.verdict(reached, tested).addTo(r)
	r.Verdicts[0].What = "The command exits with code 0 despite the faults."
	for _, k := range Kinds() {
		if slices.Contains(tested, k.Name) {
			r.Verdicts = append(r.Verdicts, k.check(""))
		} else if reason := o.untested(k, r.Faults); reason != "" {
			r.Verdicts = append(r.Verdicts, k.check(reason))
		}
	}
}

func (o testOutcome) verdict(reached, tested []string) verdict {
	subject := "The command " + o.exit.String()
	cause := slices.IndexFunc(o.findings, clientcheck.Explains)
	switch failure := o.exit.status != 0; {
	case len(o.findings) > 0 && o.findings[0].Fails:
		return failed("%s", o.findings[0].Evidence)
	case failure && len(reached) == 0:
		return o.exitedEarly(o.exit)
	case failure && cause >= 0:
		return failed("%s. Its traffic points to %s: see %s below.", subject, o.findings[cause].Fault, o.findings[cause].Name)
	case failure:
		return failed("%s, and its traffic does not show why. %s It met %s.", subject, baselineAdvice, strings.Join(reached, ", "))
	case len(tested) > 0:
		return passed("%s after %s.", subject, strings.Join(tested, ", "))
	case !o.served && (o.requests == 0 || o.tlsAdvice != ""):
		return o.unserved(subject)
	case len(o.selected) == 0:
		return inconclusive("%s, but no fault reached a client. Use the cluster after `quoin-lab inject FAULT`, or select --faults.", subject)
	}
	return inconclusive("%s, but no fault took effect and reached a client. Run it for longer, or call `quoin-lab inject FAULT` from it.", subject)
}

// minSilence is how long a scheduled silence must last before a client can be expected to notice it.
const minSilence = 2 * time.Second

// noticeable reports whether a command that exited at end had the time to notice a fault.
func (o testOutcome) noticeable(f history.Fault, end time.Duration) bool {
	switch {
	case f.Healed > 0:
		return true
	case f.Kind == silent:
		return len(o.selected) == 0 || end-f.Injected >= minSilence
	}
	return f.Kind != compactedWatch // Watchers learn of a compaction only when they are let back in.
}

// untested returns why a kind was not tested, or "" if it was not requested.
func (o testOutcome) untested(k Kind, faults []history.Fault) (reason string) {
	if slices.ContainsFunc(o.selected, func(s Kind) bool { return s.Name == k.Name }) {
		reason = "the command exited before its turn"
	}
	reason = cmp.Or(o.skipped[k.Name], reason)
	for _, f := range faults {
		if f.Kind == k.Name && f.Reached == "" {
			reason = "it did not reach a client"
		} else if f.Kind == k.Name {
			reason = "the command exited in the middle of it"
		}
	}
	return reason
}
