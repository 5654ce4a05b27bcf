package main

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"
)

// concurrent lists the modules in which a data race can lose data.
var concurrent = []string{"quoin.dev/server/...", "quoin.dev/storage/..."}

// raceEnv is what a build with the race detector needs.
const raceEnv = "CGO_ENABLED=1"

// compileForRace fills the build cache for race, which reports any errors.
func compileForRace(level) {
	_ = command("env", append([]string{
		raceEnv, "go", "list", "-race", "-export", "-test", "-deps", "quoin.dev/ctl/cmd/...", "quoin.dev/utl/cmd/...", "quoin.dev/proxy/cmd/...",
	}, concurrent...)...)
}

// race runs unit tests and end-to-end specs with the race detector: the most important ones, or all of them at night.
func race(c *counts, to level) error {
	if runtime.GOOS != "darwin" && !hasCgo {
		c.skip("race detector", "it needs cgo and a C compiler")
		return nil
	}
	packages, filter := concurrent, essentialLabel
	if to == nightly {
		packages, filter = shipped, ""
	}
	virtualTime, realTime, err := splitBySynctest(packages)
	if err != nil {
		return err
	}
	args := []string{noVet, "-race", "-timeout=30m", fmt.Sprint("-p=", runtime.GOMAXPROCS(0)+1)}
	// In Go 1.26 the timers of a synctest bubble share one context of the race detector, which crashes if two threads fire timers at once
	// (golang/go#78156). On one CPU it still finds races, because it looks for missing synchronization, not for simultaneous accesses.
	for _, group := range [][]string{append([]string{"-cpu=1"}, virtualTime...), realTime} {
		if err := goTestWith(c, append(unitTestEnv(), raceEnv), "", slices.Concat(args, group)...); err != nil {
			return err
		}
	}
	return specs(c, suite{dir: "./e2e", filter: filter, processes: parallelism, timeout: time.Hour, env: []string{"QUOIN_E2E_RACE=1"}})
}

// splitBySynctest returns the matching packages whose tests depend on testing/synctest, and the others that have tests.
func splitBySynctest(patterns []string) (with, without []string, err error) {
	list, err := output("go", append([]string{"list", "-test", `-f={{.ImportPath}} {{join .Deps " "}}`}, patterns...)...)
	for line := range strings.Lines(list) {
		fields := strings.Fields(line)
		pkg, isTest := strings.CutSuffix(fields[0], ".test")
		switch {
		case isTest && slices.Contains(fields, "testing/synctest"):
			with = append(with, pkg)
		case isTest:
			without = append(without, pkg)
		}
	}
	return with, without, err
}
