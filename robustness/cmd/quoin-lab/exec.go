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
	"quoin.dev/quoin/robustness/internal/clientcheck"
	"quoin.dev/quoin/robustness/report"
	"quoin.dev/quoin/robustness/scenario"
)

// execFlags are the flags of exec.
type execFlags struct {
	apptest.Options
	faults, ignore, failOn []string
	auth, external         bool
	user, out              string
}

func execCommand() *cobra.Command {
	var o execFlags
	c := &cobra.Command{
		Use: "exec [flags] -- COMMAND [ARG...]", Short: "Test your application against a cluster with faults",
		Long: `Starts three members on loopback, runs the command, injects faults, and cleans up. It needs no root.
The command finds the members in ETCD_ENDPOINTS and ETCDCTL_ENDPOINTS, and may use gRPC or the JSON gateway.

With --for, the command is a service, and needs no checks of its own. Each fault gets a trial with a
new cluster and a new process. The lab learns what the service regularly reads, writes, watches and
keeps alive, injects the fault, and expects all of that to resume. During the fault, it rewrites watched
keys with their current values. The service passes if every trial does.

A process gets an empty directory in QUOIN_LAB_DIR. With --jobs and --instances, QUOIN_LAB_JOB and
QUOIN_LAB_INSTANCE number the processes that run at the same time, from 1.

Without --for, the command is a test. Its exit code is the verdict, and findings are warnings.
It can also choose the faults itself, with "quoin-lab inject".

` + applicationFaultsHelp() + findingsHelp() + `
Exit codes:
  0  passed: every fault that applies has tested the service, or one has reached the test
  1  failed: the service has a finding or does not stay up, the check failed, or the test did not exit with 0
  2  invalid usage, a missing binary, or a port in use
  3  inconclusive: a fault was not tested, the routine was not seen, or the run did not finish`,
		Example: `  quoin-lab exec --for 3m -- ./my-service
  quoin-lab exec --for 3m --jobs 12 -- ./my-service
  quoin-lab exec --for 3m --instances 2 --check ./verify.sh -- ./my-scheduler
  quoin-lab exec --for 3m --auth --tls --out lab -- python3 service.py
  quoin-lab exec --for 3m --fail-on stale-watch --ignore dead-watch:jobs/ -- ./my-service
  quoin-lab exec --for 3m --listen 172.17.0.1 -- docker run --rm --init -e ETCD_ENDPOINTS my-image
  quoin-lab exec --faults compacted-watch,lost-lease --seed 7 -- pytest soak_test.py
  quoin-lab exec --server ./etcd --port 2379 --faults none -- ./my-test`,
		RunE: func(c *cobra.Command, args []string) error {
			o.Command, o.Stdout, o.Stderr = args, c.OutOrStdout(), c.ErrOrStderr()
			if err := o.resolve(c.Flags()); err != nil {
				return err
			}
			return runExec(c, o.Options, o.out)
		},
	}
	f := c.Flags()
	f.SetInterspersed(false)
	f.DurationVar(&o.For, "for", 0, "run the command as a service; a trial waits up to this long for it to start and to meet the fault")
	f.IntVar(&o.Jobs, "jobs", 1, "with --for: `number` of trials that run side by side, for a service that can run beside itself")
	f.IntVar(&o.Instances, "instances", 1, "with --for: `number` of processes in each trial; two or more reveal a split brain")
	f.StringVar(&o.Check, "check", "", "with --for: shell `command` that must succeed on the healed cluster after each fault")
	f.DurationVar(&o.Recovery, "recovery", 90*time.Second, "with --for: how long the service may take to recover from a fault")
	f.DurationVar(&o.Learn, "learn", 0, "with --for: how long to watch the service before the fault (default: a tenth of --for, 5s to 30s)")
	f.BoolVar(&o.NoWrites, "no-writes", false, "with --for: do not rewrite the keys that the service watches")
	f.BoolVar(&o.external, "external", false, "with --for: run no command, and test a service that connects from elsewhere")
	f.StringSliceVar(&o.ignore, "ignore", nil, "`findings` to ignore, as NAME or NAME:KEY-PREFIX; the name all matches any")
	f.StringSliceVar(&o.failOn, "fail-on", nil, "`findings` that fail the run even as warnings, in the same form")
	f.StringVar(&o.TLS, "tls", "", "serve TLS, and set ETCD_CACERT, ETCD_CERT and ETCD_KEY; with the `mode` server, a client certificate is optional")
	f.Lookup("tls").NoOptDefVal = apptest.MutualTLS
	f.StringVar(&o.TLSDir, "tls-dir", "", "with --tls: `directory` for the clients' files (default: a temporary one)")
	f.StringSliceVar(&o.faults, "faults", []string{"default"}, "`names` of the faults to inject, or none")
	f.BoolVar(&o.auth, "auth", false, "enable authentication, and set ETCD_USERNAME, ETCD_PASSWORD and ETCDCTL_USER")
	f.StringVar(&o.user, "user", "", "like --auth, with this `name:password`, which the reports show")
	f.Uint64Var(&o.Seed, "seed", 0, "seed for the order and duration of the faults (default: random)")
	f.DurationVar(&o.Calm, "calm", 3*time.Second, "minimum time between two faults of a test, or of an external service")
	f.DurationVar(&o.Timeout, "timeout", 0, "end the run if the test or one trial takes longer (default: never)")
	f.StringVar(&o.Server, "server", "", "quoin or etcd `binary` (default: the quoin next to quoin-lab, or in PATH)")
	f.BoolVar(&o.ServerDefaults, "server-defaults", false, "let quoin redirect clients and hide leader changes, although etcd does not")
	f.StringVar(&o.Listen, "listen", apptest.Loopback, "IP `address` on which the lab accepts clients")
	f.StringVar(&o.Advertise, "advertise", "", "`host` in the URLs that the command receives (default: that of --listen)")
	f.IntSliceVar(&o.Ports, "port", nil, "client `port` of the first member, or a list for up to three (default: free ports)")
	f.StringVar(&o.out, "out", "", "`directory` for HTML, JSON and JUnit reports and the server logs (default: keep nothing)")
	return c
}

const (
	// minRecovery leaves a correct client the time to reconnect at all.
	minRecovery = 5 * time.Second
	// maxJobs is more than a run has trials, and maxInstances more than a split brain needs.
	maxJobs, maxInstances = 64, 16
)

// checkTrials checks the flags that shape the trials of a service.
func (o *execFlags) checkTrials(flags *pflag.FlagSet) error {
	several := o.Jobs > 1 || o.Instances > 1
	switch {
	case o.Jobs < 1 || o.Jobs > maxJobs:
		return fmt.Errorf("--jobs must be between 1 and %d", maxJobs)
	case o.Instances < 1 || o.Instances > maxInstances:
		return fmt.Errorf("--instances must be between 1 and %d", maxInstances)
	case flags.Changed("check") && strings.TrimSpace(o.Check) == "":
		return errors.New("--check takes a shell command")
	case (several || o.Check != "") && o.For == 0:
		return errors.New("--jobs, --instances and --check need --for")
	case several && o.external:
		return errors.New("--jobs and --instances start the service several times, which the lab cannot do with --external")
	case several && len(o.Ports) > 0:
		return errors.New("with --jobs or --instances, each process has its own endpoints: remove --port, and make it read $ETCD_ENDPOINTS")
	}
	return nil
}

// resolve checks the flags, and completes the options.
func (o *execFlags) resolve(flags *pflag.FlagSet) (err error) {
	switch {
	case o.external && (len(o.Command) > 0 || o.For <= 0):
		return errors.New("--external needs --for, and takes no command")
	case len(o.Command) == 0 && !o.external:
		return errors.New("name the command to test, as in `quoin-lab exec --for 3m -- ./my-service`")
	case o.Calm < 0 || o.Timeout < 0:
		return errors.New("--calm and --timeout must not be negative")
	case flags.Changed("for") && o.For <= 0:
		return errors.New("--for must be positive, such as 3m")
	case flags.Changed("recovery") && (o.For == 0 || o.Recovery < minRecovery):
		return fmt.Errorf("--recovery needs --for, and must be at least %s", minRecovery)
	case o.Timeout > 0 && o.Timeout <= o.For:
		return errors.New("--timeout would stop the run before --for ends: remove it, or raise it")
	case flags.Changed("learn") && (o.Learn <= 0 || o.Learn >= o.For):
		return errors.New("--learn needs --for, and must be positive and shorter than that")
	case flags.Changed("tls") && o.TLS != apptest.MutualTLS && o.TLS != apptest.ServerTLS:
		return fmt.Errorf("--tls takes no value, or is --tls=%s for clients without a certificate", apptest.ServerTLS)
	case o.TLSDir != "" && o.TLS == "":
		return errors.New("--tls-dir needs --tls")
	case o.external && o.TLS != "" && o.TLSDir == "":
		return errors.New("with --external, --tls needs --tls-dir, so that the service can find the files")
	case o.external && o.auth && o.user == "":
		return errors.New("with --external, use --user NAME:PASSWORD instead of --auth, so that the service can know the password")
	}
	if err := o.checkTrials(flags); err != nil {
		return err
	}
	o.Learn = cmp.Or(o.Learn, apptest.DefaultLearn(o.For))
	if o.Ignore, err = clientcheck.Select(o.ignore); err != nil {
		return err
	}
	if o.FailOn, err = clientcheck.Select(o.failOn); err != nil {
		return err
	}
	if o.auth || o.user != "" {
		o.User, err = apptest.ParseUser(o.user)
		if err != nil {
			return err
		}
	}
	if !flags.Changed("seed") {
		o.Seed = scenario.FreshSeed()
	}
	o.Faults, err = apptest.Select(o.faults, o.Options)
	return err
}

func findingsHelp() string {
	lines := map[bool]string{}
	for _, r := range clientcheck.Rules() {
		lines[r.Fails] += fmt.Sprintf("  %-18s %s\n", r.Name, r.What)
	}
	return "\nFindings that fail a service:\n" + lines[true] + "\nWarnings:\n" + lines[false]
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
	result := test.Run(c.Context(), dir)
	record := result.Record
	record.Command.Flags = repeatFlags(c.Flags(), o.Seed, "")
	s := report.Summarize(dir, record)
	printExec(o.Stderr, record, s)
	all := outcomes{summaries: []report.Summary{s}}
	if err = all.appendStepSummary(); out != "" {
		for i, trial := range record.Command.Trials {
			result.Trials[i].Command.Flags = repeatFlags(c.Flags(), o.Seed, trial.Fault)
			err = errors.Join(err, report.WriteTrial(filepath.Join(dir, trial.Name), result.Trials[i]))
		}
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

// repeatFlags returns the flags that were set, with the seed. A fault, unless it is empty, replaces the selected ones.
func repeatFlags(flags *pflag.FlagSet, seed uint64, fault string) (args []string) {
	if fault != "" {
		args = []string{"--faults", fault}
	}
	flags.Visit(func(f *pflag.Flag) {
		if f.Name == "faults" && fault != "" {
			return
		}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			args = append(args, "--"+f.Name, strings.Join(list.GetSlice(), ","))
		} else if f.NoOptDefVal != "" {
			args = append(args, strings.TrimSuffix("--"+f.Name+"="+f.Value.String(), "="+f.NoOptDefVal))
		} else if f.Name != "seed" {
			args = append(args, "--"+f.Name, f.Value.String())
		}
	})
	return append(args, "--seed", fmt.Sprint(seed))
}

func printExec(w io.Writer, record *history.Record, s report.Summary) {
	findings := s.Command.Findings
	isFinding := func(sentence string) bool { // A finding is printed in full, in place of the verdict that it causes.
		return slices.ContainsFunc(record.Command.Findings, func(f history.ClientFinding) bool { return f.Fails && f.Evidence == sentence })
	}
	if !isFinding(record.Verdicts[0].Judged) {
		fmt.Fprintf(w, "\n%s: %s\n", strings.ToUpper(s.Verdict), cmp.Or(record.Inconclusive, s.Sentence))
	}
	for _, f := range findings {
		fmt.Fprintf(w, "\n%s\n", f)
	}
	if len(findings) > 0 {
		fmt.Fprintln(w)
	}
	trials := map[string][]string{}
	for _, t := range s.Command.Trials {
		trials[t.Verdict] = append(trials[t.Verdict], t.Name)
	}
	for _, verdict := range []string{report.Failed, report.Inconclusive, report.Passed} {
		if len(trials[verdict]) > 0 && s.Verdict != report.Passed {
			fmt.Fprintf(w, "trials %s: %s\n", verdict, strings.Join(trials[verdict], ", "))
		}
	}
	untested := map[string][]string{}
	for _, check := range s.Untested() {
		if s.Verdict != report.Failed || len(trials) > 0 {
			untested[check.Skipped] = append(untested[check.Skipped], check.Name)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(untested)) {
		fmt.Fprintf(w, "not tested: %s (%s)\n", strings.Join(untested[reason], ", "), reason)
	}
	fmt.Fprintln(w, "repeat:", s.Replay)
}
