//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/binaries"
	"quoin.dev/quoin/robustness/plan"
	"quoin.dev/quoin/robustness/report"
	"quoin.dev/quoin/robustness/runner"
	"quoin.dev/quoin/robustness/scenario"
)

// settings are the flags that run and replay share.
type settings struct {
	host, out, mutant    string
	serverPaths, members []string
	race, keep, shrink   bool
	discardPassed        bool
	oneJournal           bool
	shrinkRuns           int

	servers []history.Binary // identified from serverPaths
}

func (s *settings) flags(c *cobra.Command) {
	f := c.Flags()
	f.StringArrayVar(&s.serverPaths, "server", nil, "server `binary` to test; repeat it for a mixed cluster (default: build quoin from the checkout)")
	f.StringVar(&s.out, "out", "", "`directory` for index.html, junit.xml and one subdirectory per run (default: a new temporary directory)")
	f.StringVar(&s.host, "host", runner.HostAuto, "where members run: namespaces, containers (needs the checkout), or auto, which means namespaces with --server")
	f.BoolVar(&s.keep, "keep", false, "keep the data directories even if a run passes")
	f.BoolVar(&s.discardPassed, "discard-passed", false, "delete the history, logs and report of each run that passes; index.html and junit.xml still list it")
	f.BoolVar(&s.shrink, "shrink", false, "if a run fails, search for a smaller fault plan that also fails")
	f.IntVar(&s.shrinkRuns, "shrink-runs", 20, "maximum number of runs for --shrink")
	f.StringSliceVar(&s.members, "members", nil,
		"servers to build and run: "+strings.Join(scenario.Releases(), ", ")+", etcd, etcd-3.6 (needs the checkout)")
	f.StringVar(&s.mutant, "mutant", "", "build quoin with a bug from robustness/MUTANTS.md (needs the checkout)")
	f.BoolVar(&s.race, "race", false, "build quoin with the race detector (needs the checkout)")
	f.BoolVar(&s.oneJournal, "one-journal", false,
		"let any fsync persist all directory entries, as ext4 does; =false keeps only what POSIX guarantees (default: false only for quoin)")
	c.MarkFlagsMutuallyExclusive("server", "members")
	c.MarkFlagsMutuallyExclusive("keep", "discard-passed")
}

// session prepares the output directory and the servers, calls runs, and writes the reports. If no run can start, the reports say why.
func (s *settings) session(c *cobra.Command, runs func(*outcomes)) error {
	if !slices.Contains([]string{runner.HostAuto, runner.HostNamespaces, runner.HostContainers}, s.host) {
		return fmt.Errorf("unknown --host %q: use namespaces, containers or auto", s.host)
	}
	if err := s.createOut(); err != nil {
		return inconclusive(c, fmt.Errorf("cannot create the output directory: %w", err))
	}
	all := &outcomes{out: c.OutOrStdout(), dir: s.out}
	cause := s.preflight(c.Context())
	fmt.Fprintln(all.out, binaries.Lab())
	for _, b := range s.servers {
		fmt.Fprintln(all.out, "server:", b)
	}
	var writeErr error
	if cause == nil {
		runs(all)
	} else {
		writeErr = s.reportSetup(all, cause)
	}
	verdict, err := all.finish()
	if err = errors.Join(writeErr, err); err != nil {
		return errors.Join(errorOf(verdict), inconclusive(c, fmt.Errorf("cannot write the reports: %w", err)))
	}
	return errorOf(verdict)
}

func (s *settings) createOut() (err error) {
	if s.out == "" {
		if s.out, err = os.MkdirTemp("", "quoin-lab-"+time.Now().Format("20060102-150405-")); err != nil {
			return err
		}
		return os.Chmod(s.out, 0o755) // the user who called sudo opens the report
	}
	if s.out, err = filepath.Abs(s.out); err != nil {
		return err
	}
	return os.MkdirAll(s.out, 0o755)
}

// preflight identifies the servers, and checks what every run needs.
func (s *settings) preflight(ctx context.Context) error {
	var errs []error
	for _, path := range s.serverPaths {
		b, err := binaries.Server(ctx, path)
		if err == nil && s.host == runner.HostContainers && !binaries.Static(b.Path) {
			err = fmt.Errorf("%s is not statically linked, so it cannot run in the lab's empty containers: use --host namespaces", b.Path)
		}
		s.servers, errs = append(s.servers, b), append(errs, err)
	}
	switch {
	case len(s.servers) == 0:
		if _, err := build.Root(); err != nil {
			errs = append(errs, fmt.Errorf("name the binary to test with --server; building one %w", err))
		}
	case s.host == runner.HostContainers:
		if _, err := build.Root(); err != nil {
			errs = append(errs, fmt.Errorf("use --host namespaces; --host containers %w", err))
		}
	default:
		s.host = runner.HostNamespaces
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return runner.CanRun(ctx, s.host)
}

// reportSetup records a failed preflight as one inconclusive run.
func (s *settings) reportSetup(all *outcomes, cause error) error {
	record := &history.Record{Scenario: report.Setup, Started: time.Now(), Lab: binaries.Lab(), Binaries: s.servers, Inconclusive: cause.Error()}
	dir := s.unusedDir(report.Setup)
	all.add(dir, record)
	return errors.Join(os.MkdirAll(dir, 0o755), record.Write(dir), report.Write(dir, record))
}

func (s *settings) options(sc scenario.Scenario, p *plan.Plan) runner.Options {
	return runner.Options{
		Scenario: sc, Plan: p, Host: s.host, Keep: s.keep, Dir: s.unusedDir(fmt.Sprintf("%s-%d", sc.Name, p.Seed)),
		Servers: s.servers, Members: s.members, Build: runner.Build{Race: s.race, Mutant: s.mutant},
		Progress: os.Stderr, Live: term.IsTerminal(int(os.Stderr.Fd())),
	}
}

// selectDisk applies --one-journal to a plan, if the flag is set. The run saves the plan, so a replay has the same disks.
func (s *settings) selectDisk(c *cobra.Command, p *plan.Plan) {
	if c.Flags().Changed("one-journal") {
		p.OneJournal = s.oneJournal
	}
}

// discard applies --discard-passed to a finished run. A note replaces its report, which the index links to.
func (s *settings) discard(dir, verdict string) error {
	if !s.discardPassed || verdict != report.Passed {
		return nil
	}
	const note = "<!doctype html><title>Passed</title><p>This run passed, so --discard-passed deleted its files.\n"
	return errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, report.PageName), []byte(note), 0o644))
}

// unusedDir returns a path in the output directory that does not exist yet.
func (s *settings) unusedDir(name string) string {
	dir := filepath.Join(s.out, name)
	for n := 2; ; n++ {
		if _, err := os.Stat(dir); err != nil {
			return dir
		}
		dir = filepath.Join(s.out, fmt.Sprintf("%s-%d", name, n))
	}
}
