package main

import (
	"fmt"
	"runtime"
	"time"
)

// concurrent lists the modules in which a data race can lose data.
var concurrent = []string{"quoin.dev/server/...", "quoin.dev/storage/..."}

// raceEnv is what a build with the race detector needs.
const raceEnv = "CGO_ENABLED=1"

// compileForRace fills the build cache for race, which reports any errors.
func compileForRace() {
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
	args := []string{noVet, "-race", "-timeout=30m", fmt.Sprint("-p=", runtime.GOMAXPROCS(0)+1)}
	if err := goTestWith(c, append(unitTestEnv(), raceEnv), "", append(args, packages...)...); err != nil {
		return err
	}
	return specs(c, suite{dir: "./e2e", filter: filter, processes: parallelism, timeout: time.Hour, env: []string{"QUOIN_E2E_RACE=1"}})
}
