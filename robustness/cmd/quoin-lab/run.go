//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/plan"
	"quoin.dev/quoin/robustness/report"
	"quoin.dev/quoin/robustness/runner"
	"quoin.dev/quoin/robustness/scenario"
)

// Profiles.
const (
	profileCI      = "ci"
	profileNightly = "nightly"
)

func runCommand() *cobra.Command {
	var s settings
	var seed uint64
	var profile string
	var total, duration time.Duration
	c := &cobra.Command{
		Use: "run [SCENARIO...]", Short: "Run scenarios by name, or a profile",
		Long: `Runs the named scenarios, or a profile. A trailing * in a name matches any suffix.

The ci profile runs each scenario that "quoin-lab list" marks with *, half of them with a fixed seed
and half with a random one. The nightly profile repeats all scenarios with random seeds until --for
has elapsed.

With several --server flags, the members use the binaries in turn. A scenario is skipped if it needs
quoin's source, a server that was not given, or a companion (quoin-proxy, quoinutl) that is in neither
the directory of a server nor that of quoin-lab.

If all members run quoin, a power cut loses all that POSIX allows it to lose. With any other server,
the disks keep the directory entries that ext4 would keep. --one-journal and --one-journal=false
select either behavior for any server.

If GITHUB_STEP_SUMMARY names a file, a Markdown summary is appended to it.

` + exitCodesHelp,
		Example: `  quoin-lab run kill-leader pause-leader --server ./etcd
  quoin-lab run 'power-cut-*' --server ./quoin --seed 7 --keep
  quoin-lab run --profile ci --server ./quoin --server ./etcd --out lab
  quoin-lab run --profile nightly --for 6h --server ./quoin --discard-passed`,
		RunE: func(c *cobra.Command, names []string) error {
			todo, err := choose(names, profile, seed, total)
			if err != nil {
				return err
			}
			return s.runAll(c, todo, duration)
		},
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			var names []string
			for _, s := range scenario.All() {
				names = append(names, s.Name+"\t"+s.What)
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
	}
	s.flags(c)
	c.Flags().Uint64Var(&seed, "seed", 0, "seed for the faults and requests (default: random)")
	c.Flags().StringVar(&profile, "profile", "", "run a profile: ci or nightly")
	c.Flags().DurationVar(&total, "for", 8*time.Hour, "with --profile nightly, start no run after this time")
	c.Flags().DurationVar(&duration, "duration", 0, "duration of the workload (default: the scenario's)")
	return c
}

// jobs yields the runs in order.
type jobs = iter.Seq[scenario.Job]

func choose(names []string, profile string, seed uint64, total time.Duration) (jobs, error) {
	fresh := scenario.FreshSeed
	if seed != 0 {
		fresh = func() uint64 { return seed }
	}
	switch {
	case profile != "" && len(names) > 0:
		return nil, errors.New("specify scenarios or a profile, not both")
	case profile == profileCI:
		return slices.Values(scenario.Profile(fresh())), nil
	case profile == profileNightly:
		return nightly(fresh, total), nil
	case profile != "":
		return nil, fmt.Errorf("unknown profile %q: use ci or nightly", profile)
	case len(names) == 0:
		return nil, errors.New("name a scenario (see `quoin-lab list`) or a profile (--profile ci)")
	}
	found, err := scenario.Find(names...)
	return func(yield func(scenario.Job) bool) {
		for _, s := range found {
			if !yield(scenario.Job{Scenario: s, Seed: fresh()}) {
				return
			}
		}
	}, err
}

// nightly repeats all scenarios until total has elapsed.
func nightly(fresh func() uint64, total time.Duration) jobs {
	return func(yield func(scenario.Job) bool) {
		for end := time.Now().Add(total); ; {
			for _, s := range scenario.All() {
				if time.Now().After(end) || !yield(scenario.Job{Scenario: s, Seed: fresh()}) {
					return
				}
			}
		}
	}
}

// runAll runs the jobs. A positive duration replaces that of the scenarios.
func (s *settings) runAll(c *cobra.Command, todo jobs, duration time.Duration) error {
	return s.session(c, func(all *outcomes) {
		// A repeating profile does not retry a scenario that was skipped or could not start the first time.
		runnable := map[string]bool{}
		skipped, scenarios := 0, len(scenario.All())
		for j := range todo {
			if ok, tried := runnable[j.Scenario.Name]; tried && !ok {
				if skipped++; skipped >= scenarios {
					return
				}
				continue
			}
			skipped = 0
			if duration > 0 {
				j.Scenario.Duration = duration
			}
			p := j.Scenario.Plan(j.Seed)
			p.OneJournal = j.Scenario.Disk && !s.options(j.Scenario, p).OnlyQuoin()
			s.selectDisk(c, p)
			runnable[j.Scenario.Name] = s.runOne(c.Context(), all, j.Scenario, p) || runnable[j.Scenario.Name]
			if c.Context().Err() != nil {
				return
			}
		}
	})
}

// runOne runs a plan, and reports whether the cluster started.
func (s *settings) runOne(ctx context.Context, all *outcomes, sc scenario.Scenario, p *plan.Plan) bool {
	o := s.options(sc, p)
	record, err := runner.Run(ctx, o)
	all.add(o.Dir, record)
	if err := s.discard(o.Dir, report.Summarize(o.Dir, record).Verdict); err != nil {
		fmt.Fprintln(all.out, "--discard-passed:", err)
	}
	if s.shrink && record.Failed() {
		s.shrinkPlan(ctx, all, sc, p, record)
	}
	return record.Skipped == "" && !errors.Is(err, runner.ErrCluster)
}

// shrinkPlan removes faults from a plan for as long as one of the same checks fails.
func (s *settings) shrinkPlan(ctx context.Context, all *outcomes, sc scenario.Scenario, p *plan.Plan, failed *history.Record) {
	fmt.Fprintf(all.out, "searching for a smaller plan that fails the same check, in at most %d runs\n", s.shrinkRuns)
	runs := 0
	small := plan.Shrink(p, s.shrinkRuns, func(p *plan.Plan) bool {
		if ctx.Err() != nil {
			return false
		}
		runs++
		record, _ := runner.Run(ctx, s.options(sc, p)) // an inconclusive run does not count as a failure
		same := commonFailures(failed, record)
		result := "not reproduced"
		if len(same) > 0 {
			result = "reproduced: " + strings.Join(same, ", ")
		}
		fmt.Fprintf(all.out, "run %d, %d faults in %s: %s\n", runs, len(p.Steps), p.Duration, result)
		return len(same) > 0
	})
	if len(small.Steps) == len(p.Steps) && small.Duration == p.Duration {
		fmt.Fprintln(all.out, "no smaller plan reproduced the failure")
		return
	}
	dir := filepath.Join(s.out, fmt.Sprintf("%s-%d-small", sc.Name, p.Seed))
	if err := errors.Join(os.MkdirAll(dir, 0o755), small.Write(dir)); err != nil {
		fmt.Fprintln(all.out, err)
		return
	}
	fmt.Fprintf(all.out, "%s\nreplay: %s\n", small, report.ReplayCommand(dir, failed))
}

// commonFailures returns the checks that failed in both runs.
func commonFailures(a, b *history.Record) (checks []string) {
	for _, v := range a.Verdicts {
		also := func(w history.Verdict) bool { return w.Check == v.Check && len(w.Findings) > 0 }
		if len(v.Findings) > 0 && slices.ContainsFunc(b.Verdicts, also) {
			checks = append(checks, v.Check)
		}
	}
	return checks
}

func replayCommand() *cobra.Command {
	var s settings
	c := &cobra.Command{
		Use: "replay DIR", Short: "Repeat the faults and requests of a run",
		Long: `Runs a saved plan: a run directory, or a plan.json that you may have edited. The faults and requests
are the same, but the members' timing varies, so a failure may take several replays to reproduce.
The disks behave as they did in the run, unless you set --one-journal.

` + exitCodesHelp,
		Example: "  quoin-lab replay lab/kill-leader-7 --server ./etcd",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			p, err := plan.Read(args[0])
			if err != nil {
				return err
			}
			found, err := scenario.Find(p.Scenario)
			if err != nil {
				return err
			}
			return s.session(c, func(all *outcomes) {
				s.selectDisk(c, p)
				fmt.Fprintln(all.out, p)
				s.runOne(c.Context(), all, found[0], p)
			})
		},
	}
	s.flags(c)
	return c
}
