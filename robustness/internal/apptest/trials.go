package apptest

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/report"
)

// trials is a run of a service. Its first trial learns the routine, which decides what the others are.
type trials struct {
	*Test
	open     opener
	timeline *timeline
	survey   *survey
	// all has the trials that are known, in the order in which they start. Only the goroutine of run uses it.
	all []*trial
}

// runTrials gives each selected fault its trials. If they cannot run side by side, it starts over with one job.
func (t *Test) runTrials(ctx context.Context, open opener) Result {
	notes := &timeline{started: time.Now(), stderr: t.Stderr}
	r := t.newTrials(open, notes)
	if len(t.Command) == 0 {
		r.runExternal(ctx)
	} else if crowded := r.run(ctx, t.Jobs); crowded {
		notes.note("the service seems unable to run beside itself, so the trials start over without --jobs. %s", coexistAdvice)
		r = t.newTrials(open, notes)
		r.run(ctx, 1)
	}
	return r.summarize(context.Cause(ctx))
}

func (t *Test) newTrials(open opener, notes *timeline) *trials {
	r := &trials{Test: t, open: open, timeline: notes, survey: newSurvey()}
	for _, k := range t.Faults {
		if k.long && t.Jobs > 1 { // The others run meanwhile.
			r.all = slices.Insert(r.all, 0, &trial{kind: k})
		} else {
			r.all = append(r.all, &trial{kind: k})
		}
	}
	if len(r.all) == 0 {
		r.all = []*trial{{}}
	}
	return r
}

// adapt fits the trials that have not started to the routine. It drops those of a fault that does not apply, and adds one for each
// further aim.
func (r *trials) adapt(started int) {
	all := slices.Clone(r.all[:started])
	for i, tr := range r.all {
		aims, _ := tr.kind.aimsIn(r.survey.routine)
		for rank := range aims {
			if rank > 0 || i >= started {
				all = append(all, &trial{kind: tr.kind, rank: rank})
			}
		}
	}
	r.all = all
}

var errCutShort = errors.New("another trial has stopped the run")

// run runs up to jobs trials at once, until each has a verdict or one is the last. crowded means that it has given up, because a service
// that started alone did not keep running beside others.
func (r *trials) run(ctx context.Context, jobs int) (crowded bool) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	type ending struct {
		*trial
		job int
	}
	ended, learned := make(chan ending), r.survey.learned
	busy := make([]bool, jobs)
	for started := 0; ; {
		for job := range busy {
			if busy[job] || started == len(r.all) || ctx.Err() != nil {
				continue
			}
			tr, first := r.all[started], started == 0
			busy[job] = true
			started++
			if jobs == 1 {
				r.timeline.note("starting the trial %s", tr.name())
			}
			go func() {
				r.runOnOwnStage(ctx, tr, place{job, tr.name(), jobs > 1}, first)
				ended <- ending{tr, job}
			}()
		}
		if !slices.Contains(busy, true) {
			return crowded
		}
		var e ending
		select {
		case <-learned:
		case e = <-ended:
			busy[e.job] = false
		}
		if isClosed(learned) {
			r.adapt(started)
			learned = nil
		}
		switch {
		case e.trial == nil:
		case errors.Is(context.Cause(ctx), errCutShort) && e.result == report.Inconclusive:
			e.verdict = verdict{}
		case e.disturbed && started > 1 && jobs > 1 && isClosed(r.survey.started):
			crowded = true
			cancel(errCutShort)
		case e.last:
			cancel(errCutShort)
		default:
			r.announce(e.trial)
		}
	}
}

func (r *trials) runOnOwnStage(ctx context.Context, tr *trial, p place, first bool) {
	st, err := r.open(ctx, p)
	if err != nil {
		tr.verdict, tr.last = unfinished(cmp.Or(context.Cause(st.ctx), err)), true
	} else {
		r.perform(newService(st), tr, first, true)
	}
	if err := st.close(); err != nil && tr.result == report.Passed {
		tr.verdict = unfinished(err)
	}
	tr.record = r.record(st)
}

// runExternal runs all trials on one stage, since the lab cannot start the service again. Each begins when the last has passed.
func (r *trials) runExternal(ctx context.Context) {
	st, err := r.open(ctx, place{})
	defer func() { _ = st.close() }() // The trials have their verdicts.
	if err != nil {
		r.all[0].verdict, r.all[0].record = unfinished(cmp.Or(context.Cause(st.ctx), err)), r.record(st)
		return
	}
	s := newService(st)
	for i := 0; i < len(r.all); i++ {
		tr := r.all[i]
		if i > 0 && sleep.For(s.running, r.Calm) != nil {
			return
		}
		r.perform(s, tr, i == 0, i == 0)
		tr.record = r.record(st)
		tr.record.Members = nil // Their logs are not in the trial's directory.
		if i == 0 && isClosed(r.survey.learned) {
			r.adapt(1)
		}
		if r.announce(tr); tr.last || tr.result == report.Failed || tr.result == report.Inconclusive {
			return
		}
	}
}

// announce prints the progress after a trial.
func (r *trials) announce(tr *trial) {
	if tr.result == "" {
		return
	}
	tr.announced = true
	done, all := 0, 0
	for _, other := range r.all {
		if aims, _ := other.kind.aimsIn(r.survey.routine); len(aims) > 0 {
			all++
		}
		if other.announced {
			done++
		}
	}
	r.timeline.note("%s: %s (%d of %d trials done)", tr.name(), tr.result, done, all)
}
