package main

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"
)

// concurrent lists the packages in which a data race can lose data. The tests of member also run most others of the server.
var concurrent = []string{
	"quoin.dev/server/member", "quoin.dev/server/token", "quoin.dev/server/internal/consensus/...", "quoin.dev/server/internal/data/...",
	"quoin.dev/server/internal/request/...", "quoin.dev/server/internal/safety/...", "quoin.dev/server/internal/base/health",
	"quoin.dev/storage/...",
}

// raceEnv is what a build with the race detector needs.
const raceEnv = "CGO_ENABLED=1"

// sequentialTests matches tests that take seconds on one goroutine. They have no race to find.
const sequentialTests = "^(TestEveryPartOfTheProtocolIsNeeded|TestRandomAgainstTwin|TestPowerCut|TestGoldenFrames)$"

// withSharedState returns the concurrent packages that have a lock or an atomic of their own. Their tests also run the others.
func withSharedState() ([]string, error) {
	const format = `-f={{range .Imports}}{{if eq . "sync" "sync/atomic"}}{{println $.ImportPath}}{{break}}{{end}}{{end}}`
	list, err := output("go", append([]string{"list", format}, concurrent...)...)
	return strings.Fields(list), err
}

// compileForRace fills the build cache for race, which reports any errors.
func compileForRace(level) {
	if packages, err := withSharedState(); err == nil {
		_ = command("env", append([]string{raceEnv, "go", "list", "-race", "-export", "-test", "-deps"}, packages...)...)
	}
}

// race runs the most important unit tests with the race detector. At night it runs all of them, and the end-to-end specs.
func race(c *counts, to level) error {
	if runtime.GOOS != "darwin" && !hasCgo {
		c.skip("race detector", "it needs cgo and a C compiler")
		return nil
	}
	if to < nightly {
		defer c.dropSkips(len(c.skips), "with -short") // the part unit runs those tests
		packages, err := withSharedState()
		if err != nil {
			return err
		}
		// Package member takes as long as all others together, so they run beside it.
		return raceUnitTests(c, packages, oneCPU, "-short", "-skip="+sequentialTests)
	}
	virtualTime, realTime, err := splitBySynctest(shipped)
	if err != nil {
		return err
	}
	if err := errors.Join(raceUnitTests(c, virtualTime, oneCPU), raceUnitTests(c, realTime)); err != nil {
		return err
	}
	return specs(c, suite{dir: "./e2e", processes: parallelism, timeout: time.Hour, env: []string{"QUOIN_E2E_RACE=1"}})
}

// In Go 1.26 the timers of a synctest bubble share one context of the race detector, which crashes if two threads fire timers at once
// (golang/go#78156). On one CPU it still finds races, because it looks for missing synchronization, not for simultaneous accesses.
const oneCPU = "-cpu=1"

func raceUnitTests(c *counts, packages []string, flags ...string) error {
	sortSlowestFirst(packages)
	args := []string{noVet, "-race", "-timeout=30m", fmt.Sprint("-p=", runtime.GOMAXPROCS(0)+1)}
	return goTestWith(c, append(unitTestEnv(), raceEnv), "", slices.Concat(args, flags, packages)...)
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
