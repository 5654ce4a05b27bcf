package command

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/ctl/internal/operate/check"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

// perfLoad is the number of clients and their combined rate in puts per second.
type perfLoad struct{ clients, rate int }

func (a *app) checkPerfCommand() *cobra.Command {
	var f checkFlags
	cmd := &cobra.Command{
		Use:   "perf [options]",
		Short: "Test write throughput and latency for 60 seconds",
		Long: "Test write throughput and latency for 60 seconds. --load selects the workload:\n\n" +
			"  s      150 puts/s from 50 clients\n" +
			"  m     1000 puts/s from 200 clients\n" +
			"  l     8000 puts/s from 500 clients\n" +
			"  xl   15000 puts/s from 1000 clients\n\n" +
			"The test passes if no put fails, throughput exceeds 90% of that rate, no put takes longer than\n" +
			"500 ms, and the standard deviation of the latency is at most 100 ms.\n\n" +
			"The test keys are deleted afterward, but their revisions remain until the next compaction. Do not\n" +
			"run this test on a production cluster.",
		Example: cli.Examples(a.Name,
			"check perf",
			"check perf --load=m --auto-compact --auto-defrag"),
		Args: cli.IgnoreArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			load, err := byLoad(&f, perfLoad{50, 150}, perfLoad{200, 1000}, perfLoad{500, 8000}, perfLoad{1000, 15000})
			if err != nil {
				return err
			}
			return a.check(cmd, f, "'", func(r *checkRun) error { return r.perf(load) })
		},
	}
	f.register(cmd.Flags(), "/etcdctl-check-perf/")
	return cmd
}

func (r *checkRun) perf(load perfLoad) error {
	clients, closeAll, err := r.clients(load.clients)
	if err != nil {
		return err
	}
	defer closeAll()
	ctx, cancel := r.Interruptible(r.ctx)
	defer cancel()
	var done atomic.Int64
	line := term.StartProgress(r.Stderr, func(now time.Duration) string {
		return fmt.Sprintf("%s of %s, %d puts", now.Truncate(time.Second), r.CheckDuration, done.Load())
	})
	l := check.Load{
		Clients: clients, Rate: load.rate, Duration: r.CheckDuration, Timeout: r.app.flags.commandTimeout,
		Prefix: r.flags.prefix, KeyBytes: 256, ValueBytes: 1024,
	}
	o := l.Run(ctx, &done)
	line.Stop()
	return r.reportPerf(ctx, o, float64(load.rate), r.cleanUp())
}

// reportPerf compares the outcome with the thresholds and prints a line for each.
func (r *checkRun) reportPerf(ctx context.Context, o check.Outcome, rate float64, cleanUpErr error) error {
	passed := true
	say := func(ok bool, good, bad string, value any) {
		if passed = passed && ok; ok {
			plain.Fprintf(r.Stdout, "PASS: "+good+"\n", value)
		} else {
			plain.Fprintf(r.Stdout, bad+"\n", value)
		}
	}
	var notDeleted *cleanUpError
	switch {
	case errors.As(cleanUpErr, &notDeleted):
		passed = false
		plain.Fprintf(r.Stdout, "FAIL: Cleanup failed during key deletion: ERROR(%v)\n", cleanUpErr)
	case cleanUpErr != nil:
		return failed(cleanUpErr)
	}
	if err := checkInterrupted(ctx); err != nil {
		return err
	}
	if len(o.Errors) > 0 {
		passed = false
		r.printErrors(o)
	}
	perSecond := int(float64(o.Succeeded)/o.Elapsed.Seconds()) + 1
	say(float64(perSecond) > rate*perfMinThroughput, "Throughput is %d writes/s", "FAIL: Throughput too low: %d writes/s", perSecond)
	say(o.Slowest <= perfMaxLatency, "Slowest request took %fs", "Slowest request took too long: %fs", o.Slowest.Seconds())
	say(!(o.Stddev > perfMaxStddev), "Stddev is %fs", "Stddev too high: %fs", o.Stddev)
	if !passed {
		plain.Fprintln(r.Stdout, "FAIL")
		return cli.Exit(cli.Failure, nil)
	}
	plain.Fprintln(r.Stdout, "PASS")
	return nil
}
