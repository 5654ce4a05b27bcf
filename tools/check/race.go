package main

import (
	"os"
	"os/exec"
	"runtime"
	"time"
)

// concurrent lists the modules in which a data race can lose data.
var concurrent = []string{"quoin.dev/server/...", "quoin.dev/storage/..."}

// compileForRace fills the build cache for race, which reports any errors.
func compileForRace() {
	_ = command("go", append([]string{"list", "-race", "-export", "-test", "-deps", "quoin.dev/ctl/cmd/...", "quoin.dev/utl/cmd/...", "quoin.dev/proxy/cmd/..."}, concurrent...)...)
}

// race runs unit tests and end-to-end specs with the race detector: the most important ones, or all of them at night.
func race(c *counts, to level) error {
	if cgo, _ := exec.Command("go", "env", "CGO_ENABLED").Output(); runtime.GOOS != "darwin" && string(cgo) != "1\n" {
		c.skip("race detector", "it needs cgo and a C compiler")
		return nil
	}
	packages, filter := concurrent, essentialLabel
	if to == nightly {
		packages, filter = shipped, ""
	}
	if err := goTest(c, "", append([]string{noVet, "-race", "-timeout=30m"}, packages...)...); err != nil {
		return err
	}
	const variable = "QUOIN_E2E_RACE"
	if err := os.Setenv(variable, "1"); err != nil { // the specs inherit it
		return err
	}
	defer os.Unsetenv(variable)
	return specs(c, "./e2e", filter, parallelism, time.Hour)
}
