// Command bench compares the speed and the memory of quoin with those of etcd 3.7.5.
//
// It builds both, runs one member of each in turn, or three for the rows about outages (A B A B, every time with a fresh data
// directory, the same flags and fsync on), drives it with a load generator as a process of its own, and prints every number of both
// with the ratio quoin/etcd. The generator is etcd's client (e2e/interop/etcdload) or etcd's benchmark tool.
// Run it from the top of the repository; `go run ./tools/bench -help` tells the rest.
//
//	main ──▶ plan (which scenes and rows) ──▶ runner ──▶ member or group (server processes), generator (load process), writers
//	                                              └────▶ report ──▶ table, JSON, goals, targets, the manual's result file
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/tools/bench/slowsync"
)

func main() {
	if len(os.Args) > 1 {
		// The roles that this program plays as a child of itself.
		switch os.Args[1] {
		case echoCommand:
			os.Exit(echoMain(os.Args[2:]))
		case slowsync.Command:
			if err := slowsync.Main(os.Args[2:]); err != nil {
				fmt.Fprintln(os.Stderr, "bench:", err)
				os.Exit(1)
			}
			return
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	o, err := parseOptions(os.Args[1:], os.Stderr)
	switch {
	case errors.Is(err, flag.ErrHelp), errors.Is(err, errNothingToDo):
		return
	case err != nil:
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(2)
	}
	if err := bench(ctx, o, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		stop()
		os.Exit(1)
	}
}

// bench runs the whole comparison. What was measured before a failure is reported all the same.
func bench(ctx context.Context, o *options, out io.Writer) error {
	if o.record != "" {
		return record(ctx, o, out)
	}
	if o.list {
		return listRows(out)
	}
	rep, runErr := compare(ctx, o)
	if rep == nil {
		return runErr
	}
	if len(rep.Rows)+len(rep.Trials) > 0 {
		rep.writeTable(out)
		if o.json != "" {
			runErr = errors.Join(runErr, rep.writeJSON(o.json))
		}
	}
	if o.goals && runErr == nil && rep.missedGoals() > 0 {
		runErr = fmt.Errorf("%d goals were missed", rep.missedGoals())
	}
	return runErr
}

// compare builds the binaries and measures the rows. The report is nil if no measurement has started.
func compare(ctx context.Context, o *options) (_ *report, err error) {
	scenes, err := selectRows(o)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.dir, "quoin-bench-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, removeAll(dir)) }()
	scenes, notes := dropUnsupported(o, dir, scenes)
	if len(scenes) == 0 {
		return nil, errors.New(strings.Join(notes, "\n"))
	}
	if o.c == releasedServer {
		if _, err := build.Released(ctx, build.Server); errors.Is(err, build.ErrNoHistory) {
			o.c, notes = "", append(notes, "skipped the release: "+err.Error())
		}
	}
	if err := checkDisk(dir, scenes...); err != nil {
		return nil, err
	}
	contenders, err := prepareContenders(ctx, o, dir, scenes)
	if err != nil {
		return nil, err
	}
	if err := buildBackupTools(ctx, dir, scenes); err != nil {
		return nil, err
	}
	if err := prepareGenerators(ctx, o, dir, scenes); err != nil {
		return nil, err
	}
	rep := newReport(o, contenders)
	scenes, skipped := prepareKubernetes(ctx, o, scenes)
	if o.buildOnly {
		return nil, nil
	}
	for _, warning := range append(notes, fsyncWarning(dir), busyWarning(), skipped) {
		if warning != "" {
			rep.Notes = append(rep.Notes, warning)
		}
	}
	r := &runner{options: o, dir: dir, contenders: contenders, scenes: scenes, report: rep, progress: newProgress(o, os.Stderr)}
	runErr := r.run(ctx)
	rep.finish()
	return rep, runErr
}
