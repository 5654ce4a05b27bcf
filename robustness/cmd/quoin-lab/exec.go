package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/apptest"
	"quoin.dev/quoin/robustness/report"
	"quoin.dev/quoin/robustness/scenario"
)

func execCommand() *cobra.Command {
	var o apptest.Options
	var faults []string
	var out string
	c := &cobra.Command{
		Use: "exec [flags] -- COMMAND [ARG...]", Short: "Test your application against a cluster with faults",
		Long: `Starts three members on loopback, runs the command, injects faults until it exits, and cleans up.
It needs no root. The command finds the members in ETCD_ENDPOINTS and ETCDCTL_ENDPOINTS, and may use
gRPC or the JSON gateway. It can also choose the faults itself, with "quoin-lab inject".

` + applicationFaultsHelp() + `
Exit codes:
  0  passed: the command exited with 0, and at least one fault reached a client
  1  failed: the command exited with another code, or crashed
  2  invalid usage, a missing binary, or a port in use
  3  inconclusive: no fault reached a client, or the run did not finish`,
		Example: `  quoin-lab exec -- go test -count=1 ./...
  quoin-lab exec --faults compacted-watch,lost-lease --seed 7 --out lab -- pytest
  quoin-lab exec --server ./etcd --port 2379 --faults none -- ./my-test`,
		RunE: func(c *cobra.Command, args []string) (err error) {
			if len(args) == 0 {
				return errors.New("name the command to test, as in `quoin-lab exec -- go test ./...`")
			}
			if o.Calm < 0 || o.Timeout < 0 {
				return errors.New("--calm and --timeout must not be negative")
			}
			if o.Faults, err = apptest.Select(faults); err != nil {
				return err
			}
			if !c.Flags().Changed("seed") {
				o.Seed = scenario.FreshSeed()
			}
			o.Command, o.Stdout, o.Stderr = args, c.OutOrStdout(), c.ErrOrStderr()
			return runExec(c, o, out)
		},
	}
	f := c.Flags()
	f.SetInterspersed(false)
	f.StringSliceVar(&faults, "faults", []string{"default"}, "`names` of the faults to inject, or none; default stands for all but restore")
	f.Uint64Var(&o.Seed, "seed", 0, "seed for the order and duration of the faults (default: random)")
	f.DurationVar(&o.Calm, "calm", 3*time.Second, "minimum time between two faults")
	f.DurationVar(&o.Timeout, "timeout", 0, "stop the command after this time (default: never)")
	f.StringVar(&o.Server, "server", "", "quoin or etcd `binary` (default: the quoin next to quoin-lab, or in PATH)")
	f.IntSliceVar(&o.Ports, "port", nil, "client `port` of the first member, or a list for up to three (default: free ports)")
	f.StringVar(&out, "out", "", "`directory` for HTML, JSON and JUnit reports and the server logs (default: keep nothing)")
	return c
}

func applicationFaultsHelp() string {
	text := "Faults:\n"
	for _, k := range apptest.Kinds() {
		text += fmt.Sprintf("  %-18s %s\n", k.Name, k.What)
	}
	return text
}

func runExec(c *cobra.Command, o apptest.Options, out string) error {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // A closed stdout then fails the write, and the run cleans up.
	test, err := apptest.Prepare(c.Context(), o)
	if err != nil {
		return err
	}
	var dir string
	if out != "" {
		if dir, err = createRunDir(out, fmt.Sprint(apptest.Scenario, "-", o.Seed)); err != nil {
			return fmt.Errorf("cannot create the output directory: %w", err)
		}
	}
	record := test.Run(c.Context(), dir)
	record.Command.Flags = repeatFlags(c.Flags(), o.Seed)
	s := report.Summarize(dir, record)
	printExec(o.Stderr, record, s)
	all := outcomes{summaries: []report.Summary{s}}
	if err = all.appendStepSummary(); out != "" {
		err = errors.Join(err, record.Write(dir), report.Write(dir, record), indexRuns(out))
		fmt.Fprintln(o.Stderr, "report:", filepath.Join(dir, report.PageName))
	}
	if err != nil {
		err = inconclusive(c, fmt.Errorf("cannot write the reports: %w", err))
	}
	return errors.Join(errorOf(s.Verdict), err)
}

// indexRuns writes the index of all runs in out, so that a loop over seeds does not hide a failure. It repeats that if a parallel run
// has finished meanwhile, whose index it may have replaced.
func indexRuns(out string) error {
	for indexed := 0; ; {
		entries, err := os.ReadDir(out)
		var runs []report.Summary
		for _, e := range entries {
			if s, err := report.Read(filepath.Join(out, e.Name())); err == nil { // Other entries are not finished runs.
				runs = append(runs, *s)
			}
		}
		if err != nil || len(runs) == indexed {
			return err
		}
		if err := report.WriteIndex(out, runs); err != nil {
			return err
		}
		indexed = len(runs)
	}
}

// createRunDir creates a new directory in out, even if other runs do the same.
func createRunDir(out, name string) (string, error) {
	if err := os.MkdirAll(out, 0o755); err != nil {
		return "", err
	}
	for dir, n := filepath.Join(out, name), 2; ; dir, n = filepath.Join(out, fmt.Sprint(name, "-", n)), n+1 {
		if err := os.Mkdir(dir, 0o755); !errors.Is(err, os.ErrExist) {
			return dir, err
		}
	}
}

// repeatFlags returns the flags that were set, with the seed.
func repeatFlags(flags *pflag.FlagSet, seed uint64) (args []string) {
	flags.Visit(func(f *pflag.Flag) {
		if list, ok := f.Value.(pflag.SliceValue); ok {
			args = append(args, "--"+f.Name, strings.Join(list.GetSlice(), ","))
		} else if f.Name != "seed" {
			args = append(args, "--"+f.Name, f.Value.String())
		}
	})
	return append(args, "--seed", fmt.Sprint(seed))
}

func printExec(w io.Writer, record *history.Record, s report.Summary) {
	fmt.Fprintf(w, "\n%s: %s\n", strings.ToUpper(s.Verdict), cmp.Or(record.Inconclusive, s.Sentence))
	untested := map[string][]string{}
	for _, check := range s.Checks {
		if check.Verdict == report.Skipped && s.Verdict != report.Failed {
			untested[check.Skipped] = append(untested[check.Skipped], check.Name)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(untested)) {
		fmt.Fprintf(w, "not tested: %s (%s)\n", strings.Join(untested[reason], ", "), reason)
	}
	fmt.Fprintln(w, "repeat:", s.Replay)
}
