package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/quoin/robustness/internal/longevity"
	"quoin.dev/quoin/robustness/internal/longevity/aging"
	"quoin.dev/quoin/robustness/scenario"
)

// longevityRun holds the flags of `quoin-lab longevity`.
type longevityRun struct {
	longevity.Options
	aging.Criteria
	server, mutant, recheck string
}

func longevityCommand() *cobra.Command {
	var l longevityRun
	cmd := &cobra.Command{
		Use:   "longevity",
		Short: "Age one cluster for hours, and check that it stays correct and does not grow",
		Long: `Runs three members with TLS, authentication and quoin-backup. The amount of data and the number of
clients are constant, but no name repeats. Each round, of about 20 seconds, has elections, a kill, a
repair, a replacement, a new certificate and a new user. One member never restarts.

The run fails on a wrong result, or if a figure such as the live heap is over 10% higher in the last
quarter than in the second. That comparison needs 20 rounds. At the end, the memory that clients held
must be free, and no alert may fire. The command needs Linux, but no root.`,
		Example: `  quoin-lab longevity --server ./quoin --out aged
  quoin-lab longevity --server ./etcd --duration 10m
  quoin-lab longevity --recheck aged              evaluate a run again, even while it is in progress`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return l.run(cmd) },
	}
	f := cmd.Flags()
	f.StringVar(&l.server, "server", "", "server `binary` to test (default: build quoin from the checkout)")
	f.StringVar(&l.mutant, "mutant", "", "build quoin with a bug from robustness/MUTANTS.md (needs the checkout)")
	f.DurationVar(&l.Duration, "duration", 2*time.Hour, "the time after which no round starts")
	f.IntVar(&l.Connections, "connections", longevity.DefaultConnections, "client connections per round, at 40 a second")
	f.Uint64Var(&l.Seed, "seed", 0, "selects the leaders and the damage (default: a random one)")
	f.StringVar(&l.Dir, "out", "", "empty `directory` for the data, the logs and the report (default: a new temporary directory)")
	f.StringVar(&l.Alerts, "alerts", "", "Prometheus rule `file` to evaluate with promtool (default: that of the checkout or the package)")
	f.BoolVar(&l.IgnoreLatency, "ignore-latency", false, "do not fail on latency or its alerts, as on a busy machine")
	f.StringVar(&l.recheck, "recheck", "", "start no cluster, and regenerate the verdict and the report of the run in this `directory`")
	cmd.MarkFlagsMutuallyExclusive("server", "mutant", "recheck")
	cmd.MarkFlagsMutuallyExclusive("out", "recheck")
	return cmd
}

func (l *longevityRun) run(cmd *cobra.Command) error {
	if l.Alerts == "" {
		l.Alerts = longevity.ShippedAlerts()
	} else if _, err := os.Stat(l.Alerts); err != nil {
		return fmt.Errorf("--alerts: %w", err)
	}
	switch existing, _ := os.ReadDir(l.Dir); {
	case l.recheck != "":
		return l.evaluate(cmd, l.recheck)
	case l.Duration <= 0 || l.Connections < 1:
		return errors.New("--duration and --connections must be positive")
	case len(existing) > 0:
		return fmt.Errorf("--out: %s is not empty", l.Dir)
	case runtime.GOOS != "linux":
		return inconclusive(cmd, errors.New("this command needs Linux"))
	case !cmd.Flags().Changed("seed"):
		l.Seed = scenario.FreshSeed()
	}
	if err := l.prepare(cmd.Context()); err != nil {
		return inconclusive(cmd, err)
	}
	l.Progress = cmd.OutOrStdout()
	fmt.Fprintf(l.Progress, "server: %v\nseed %d, in %s\n", l.Server, l.Seed, l.Dir)
	if err := longevity.Run(cmd.Context(), l.Options); err != nil && cmd.Context().Err() == nil { // An interrupted run gets a report.
		return inconclusive(cmd, err)
	}
	if err := l.evaluate(cmd, l.Dir); err != nil {
		return err
	}
	return os.RemoveAll(longevity.DataDir(l.Dir))
}

func (l *longevityRun) prepare(ctx context.Context) (err error) {
	if l.server == "" {
		if l.server, err = buildServer(ctx, l.mutant); err != nil {
			return fmt.Errorf("no --server was given, and quoin cannot be built: %w", err)
		}
	}
	if err := l.UseServer(ctx, l.server); err != nil {
		return err
	}
	l.Dir, err = outputDir(l.Dir, "quoin-lab-longevity-")
	return err
}

func (l *longevityRun) evaluate(cmd *cobra.Command, dir string) error {
	record, err := aging.Read(dir)
	if err != nil {
		return err
	}
	verdict := aging.Evaluate(cmd.Context(), record, l.Criteria)
	fmt.Fprint(cmd.OutOrStdout(), verdict)
	if err := aging.WriteReport(dir, record, verdict); err != nil {
		return inconclusive(cmd, err)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s\nreport: %s\n", verdict.Status(), filepath.Join(dir, aging.PageFile))
	return map[aging.Status]error{aging.Failed: errFailed, aging.Inconclusive: errInconclusive}[verdict.Status()]
}
