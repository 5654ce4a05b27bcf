package apptest

import (
	"cmp"
	"slices"
	"strings"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/clientcheck"
	"quoin.dev/quoin/robustness/report"
)

// summarize returns the records of the trials, and that of the whole run. aborted is why that was aborted, or nil.
func (r *trials) summarize(aborted error) Result {
	done := slices.DeleteFunc(slices.Clone(r.all), func(tr *trial) bool { return tr.result == "" })
	position := func(tr *trial) int {
		return slices.IndexFunc(r.Faults, func(k Kind) bool { return k.Name == tr.kind.Name })
	}
	slices.SortStableFunc(done, func(a, b *trial) int {
		return cmp.Or(cmp.Compare(position(a), position(b)), cmp.Compare(a.rank, b.rank))
	})

	run := Result{Record: r.newRecord(r.timeline.started)}
	for _, tr := range done {
		record := tr.record
		record.Command.Findings, record.Command.Lanes = tr.findings, tr.lanes
		tr.addTo(record)
		run.Trials = append(run.Trials, record)
		run.Command.Trials = append(run.Command.Trials, history.Trial{
			Name: tr.name(), Fault: tr.kind.Name, Target: tr.target, Verdict: tr.result, Sentence: tr.sentence, Took: record.Duration,
		})
		for _, f := range record.Faults {
			if !slices.ContainsFunc(run.Faults, func(other history.Fault) bool { return other.Kind == f.Kind && other.Injected == f.Injected }) {
				run.Faults = append(run.Faults, f)
			}
		}
	}
	var checks []history.Verdict
	for _, k := range r.Faults {
		checks = append(checks, r.checkOf(k))
	}
	run.Command.Findings, run.Command.Timeline = bugsOf(done), r.timeline.lines()
	r.overall(done, checks, aborted).addTo(run.Record)
	run.Verdicts = append(run.Verdicts, checks...)
	return run
}

// checkOf returns the verdict on a fault, from all its trials.
func (r *trials) checkOf(k Kind) history.Verdict {
	check := k.check("")
	if aims, whyNot := k.aimsIn(r.survey.routine); len(aims) == 0 && isClosed(r.survey.learned) {
		return k.check("it does not apply: " + whyNot)
	}
	for _, tr := range r.all {
		switch {
		case tr.kind.Name != k.Name:
			continue
		case tr.result == "" || tr.last && !tr.met():
			check.Skipped = cmp.Or(check.Skipped, "the run ended before its verdict")
			continue
		case tr.result == report.Inconclusive:
			check.Skipped = tr.sentence
		case tr.result == report.Failed:
			check.Findings = append(check.Findings, history.Finding{Text: tr.sentence, At: tr.record.Duration})
		}
		check.Took += tr.record.Duration
	}
	if len(check.Findings) > 0 {
		check.Skipped = ""
	}
	return check
}

// met reports whether the trial has injected its own fault.
func (tr *trial) met() bool {
	return slices.ContainsFunc(tr.record.Faults, func(f history.Fault) bool { return f.Kind == tr.kind.Name })
}

// overall returns the verdict on the run. It passes only if every trial has.
func (r *trials) overall(done []*trial, checks []history.Verdict, aborted error) verdict {
	with := func(result string) int {
		return slices.IndexFunc(done, func(tr *trial) bool { return tr.result == result })
	}
	var tested []string
	for _, c := range checks {
		if c.Skipped == "" {
			tested = append(tested, c.Check)
		}
	}
	switch {
	case with(report.Failed) >= 0:
		return done[with(report.Failed)].verdict
	case aborted != nil:
		return unfinished(aborted)
	case with(report.Inconclusive) >= 0:
		return done[with(report.Inconclusive)].verdict
	case len(done) == 0:
		return inconclusive("None of the selected faults applies to the service. Select others, or if its requests are rare, raise --learn.")
	case len(r.Faults) == 0:
		return done[0].verdict
	case slices.ContainsFunc(done, func(tr *trial) bool { return tr.last }):
		return inconclusive("The service injects its own faults, so the selected ones were not tested. Add --faults none.")
	}
	v := passed("The service's traffic shows no failure after %s.", strings.Join(tested, ", "))
	if r.survey.routine.HoldsLock && r.Instances == 1 && len(r.Command) > 0 {
		v.sentence += " The lab did not check that it stops leading when it loses its lock; --instances 2 does."
	}
	return v
}

// bugsOf returns each mistake once, with the trials that show it. Those that fail the run come first.
func bugsOf(done []*trial) (bugs []history.ClientFinding) {
	for _, tr := range done {
		earlier := len(bugs)
		for _, f := range tr.findings {
			i := slices.IndexFunc(bugs, func(bug history.ClientFinding) bool { return clientcheck.SameBug(bug, f) })
			if i < 0 || i >= earlier && bugs[i].Instance == f.Instance { // Within an instance, similar keys are different mistakes.
				i, bugs = len(bugs), append(bugs, f)
			}
			if !slices.Contains(bugs[i].Trials, tr.name()) {
				bugs[i].Trials = append(bugs[i].Trials, tr.name())
			}
		}
	}
	slices.SortStableFunc(bugs, history.ClientFinding.CompareSeverity)
	return bugs
}
