package apptest

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quoin.dev/quoin/robustness/report"
)

// serviceOf returns a correct service with one instance.
func serviceOf(runs ...func(*task)) generated {
	g := generated{seed: 1, instances: 1}
	for i, run := range runs {
		g.habits = append(g.habits, habit{name: string(rune('a' + i)), run: run})
	}
	return g
}

func withJobs(n int) func(*Options) { return func(o *Options) { o.Jobs = n } }

func (r result) expect(t *testing.T, verdict string, texts ...string) {
	t.Helper()
	missing := slices.DeleteFunc(texts, func(text string) bool { return strings.Contains(r.log, text) })
	if r.Verdict != verdict || len(missing) > 0 {
		t.Errorf("want %s with %q, got:\n%s", verdict, missing, r.log)
	}
}

func (r result) trialsWith(verdict string) (names []string) {
	for _, tr := range r.Command.Trials {
		if tr.Verdict == verdict {
			names = append(names, tr.Name)
		}
	}
	return names
}

// every returns a habit that sends a request at an interval, and gets over errors.
func every(interval time.Duration, request func(*task) error) func(*task) {
	return func(t *task) {
		for t.sleep(interval) {
			_ = request(t) // The next round tries again.
		}
	}
}

func puts(key string) func(*task) error { return func(t *task) error { return t.set(key, "", 0) } }

func TestTwoBugsAreReportedInOneRun(t *testing.T) {
	t.Parallel()
	g := serviceOf((*task).mirror, (*task).register)
	g.mistake, g.secondMistake = "stops at a compaction", "registers once"
	for _, jobs := range []int{1, 12} {
		r := g.run(t, withJobs(jobs))
		r.expect(t, report.Failed, "(dead-watch, after compacted-watch", "(lost-registration, after ")
		if !slices.Contains(r.trialsWith(report.Passed), "leader-change") {
			t.Errorf("a fault that reveals neither bug has not passed:\n%s", r.log)
		}
	}
}

func TestARestartCannotCureTheBugOfAnotherFault(t *testing.T) {
	t.Parallel()
	diesOfItsFirstError := func(t *task) {
		for t.set("status", "", 0) == nil && t.sleep(3*time.Second) {
		}
	}
	exitsWithoutItsLease := func(t *task) {
		t.exit = t.crash
		t.register()
	}
	r := serviceOf(diesOfItsFirstError, every(time.Second/4, puts("busy")), exitsWithoutItsLease).run(t, func(o *Options) {
		o.Faults = slices.DeleteFunc(o.Faults, func(k Kind) bool { return k.Name != "lost-response" && k.Name != lostLease })
	})
	r.expect(t, report.Failed, `last wrote "status"`)
	if got := r.trialsWith(report.Failed); !slices.Equal(got, []string{"lost-response-2"}) {
		t.Errorf("the trials %v have failed, want the one that is aimed at the status", got)
	}
}

func TestOnlyTheFaultsThatApplyGetTrials(t *testing.T) {
	t.Parallel()
	r := serviceOf((*task).invalidate).run(t, withJobs(1))
	r.expect(t, report.Passed)
	for _, c := range r.Checks[1:] {
		applies := !slices.Contains([]string{"lost-response", lostRequest, lostLease, "nospace"}, c.Name)
		if slices.Contains(r.trialsWith(report.Passed), c.Name) != applies || strings.Contains(c.Skipped, "does not apply") == applies {
			t.Errorf("%s applies: %t, but got %+v", c.Name, applies, c)
		}
	}
	serviceOf((*task).invalidate).run(t, func(o *Options) {
		o.Faults = slices.DeleteFunc(o.Faults, func(k Kind) bool { return k.Name != lostLease })
	}).expect(t, report.Inconclusive, "None of the selected faults applies")
}

func TestOneUntestedFaultMakesTheRunInconclusive(t *testing.T) {
	t.Parallel()
	serviceOf(every(time.Second, puts("status"))).run(t, func(o *Options) {
		i := slices.IndexFunc(o.Faults, func(k Kind) bool { return k.Name == "nospace" })
		o.Faults[i].inject = func(f *injection, _ context.Context) error {
			f.begin("beside the service", func() string { return "" })
			return nil
		}
	}).expect(t, report.Inconclusive, "nospace was not tested")
}

func TestAKeyThatIsPutWithNewLeasesMeetsLostLease(t *testing.T) {
	t.Parallel()
	g := serviceOf((*task).announce)
	if r := g.run(t, nil); !slices.Contains(r.trialsWith(report.Passed), lostLease) {
		t.Error(r.log)
	}
	g.mistake = "expects its key"
	if r := g.run(t, nil); !slices.Contains(r.trialsWith(report.Failed), lostLease) {
		t.Error(r.log)
	}
}

func TestARequestThatBeginsWhileTheLabLearnsIsAwaited(t *testing.T) {
	t.Parallel()
	busy := every(time.Second, puts("busy"))
	serviceOf(busy, every(14*time.Second, puts("rare"))).run(t, nil).expect(t, report.Passed, `writes "busy" and "rare"`)
	serviceOf(every(2*time.Minute, puts("rare")), func(t *task) { _ = t.set("once", "", 0) }).run(t, nil).
		expect(t, report.Inconclusive, "no routine", "--learn")
}

func TestAServiceThatCannotRunBesideItselfIsNotBlamed(t *testing.T) {
	t.Parallel()
	for name, refuse := range map[string]func(*task){"exits": func(t *task) { t.crash() }, "waits": func(*task) {}} {
		t.Run(name, func(t *testing.T) {
			var port atomic.Bool
			g := serviceOf(func(t *task) {
				if port.Swap(true) {
					refuse(t)
					return
				}
				defer port.Store(false)
				every(time.Second, puts("status"))(t)
			})
			g.run(t, withJobs(4)).expect(t, report.Passed, "start over without --jobs")
			g.instances = 2
			g.run(t, withJobs(4)).expect(t, report.Inconclusive, "cannot run side by side", instanceVariable)
		})
	}
}

func TestStateFromAnEarlierTrialIsNotBlamedOnAFault(t *testing.T) {
	t.Parallel()
	var initialized atomic.Bool
	serviceOf(func(t *task) {
		if initialized.Swap(true) {
			t.crash()
		}
		every(time.Second, puts("status"))(t)
	}).run(t, withJobs(1)).expect(t, report.Inconclusive, "ran in the first trial", dirVariable)
}

func TestSideBySideADeadWatchHasItsVerdictInTwoMinutes(t *testing.T) {
	t.Parallel()
	g := serviceOf(func(t *task) { t.follow("services/", "services/", "resumes") })
	g.mistake = "stops at a compaction"
	if r := g.run(t, withJobs(12)); r.Verdict != report.Failed || r.DurationMS > 115_000 { // Real clusters take a few seconds to start.
		t.Errorf("after %.0f ms of simulated time:\n%s", r.DurationMS, r.log)
	}
}

func TestSplitBrainNeedsTwoInstancesToFail(t *testing.T) {
	t.Parallel()
	for _, run := range []func(*task){(*task).queue, (*task).lock} {
		g := serviceOf(run)
		g.run(t, nil).expect(t, report.Passed, "did not check that it stops leading")
		g.instances = 2
		g.run(t, nil).expect(t, report.Passed)
		g.mistake = "keeps working"
		g.run(t, nil).expect(t, report.Failed, "when instance 2 had taken over that write", "(split-brain of instance 1")
	}
}

func TestALeaseThatTheServiceLetsGoIsReplacedByTheNext(t *testing.T) {
	t.Parallel()
	serviceOf(func(t *task) {
		for first := true; t.sleep(time.Second / 10); first = false {
			lease, err := t.grant(5 * time.Second)
			for n := 0; err == nil && (!first || n < 16) && t.sleep(time.Second); n++ { // It stops just as the lab has learned.
				err = t.renew(lease)
			}
		}
	}).run(t, func(o *Options) {
		o.Faults = slices.DeleteFunc(o.Faults, func(k Kind) bool { return k.Name != lostLease })
	}).expect(t, report.Passed, "it did not reach a client", "no failure after lost-lease")
}

func TestAWatchFromAFutureRevisionTestsNothing(t *testing.T) {
	t.Parallel()
	serviceOf(func(t *task) {
		for t.sleep(time.Second) {
			_, _ = t.watch("routes/", new(int64(501)), forever, func() error { return nil }) // It is opened again.
		}
	}).run(t, nil).expect(t, report.Inconclusive, `"routes/" from revision 501`, dirVariable)
}

func TestTheFormerLeaderIsNamedIfItNeverCampaignsAgain(t *testing.T) {
	t.Parallel()
	g := serviceOf((*task).lock)
	g.instances, g.mistake = 2, "campaigns once"
	g.run(t, nil).expect(t, report.Failed, "Instance 1 lost the lock", "must campaign again")
}
