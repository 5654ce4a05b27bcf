package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// suite selects specs of a Ginkgo suite.
type suite struct {
	dir       string
	filter    string // of labels; empty matches all specs
	processes int    // they take specs from one queue, so the specs must spend most of their time waiting
	timeout   time.Duration
	env, args []string // more variables, and arguments of the test binary
}

const ginkgo = "github.com/onsi/ginkgo/v2/ginkgo"

// downloadForSpecs fetches the modules that endToEnd needs, so that no CPU waits for them. That part reports any errors.
func downloadForSpecs(level) { _, _ = output("go", "list", "-deps", "-test", ginkgo, "./e2e") }

// specs runs the selected specs, and counts each.
func specs(c *counts, s suite) error {
	reports, err := os.MkdirTemp("", "quoin-check-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(reports)
	const name = "specs.json"
	cmd := exec.Command("go", "run", ginkgo, "run", "--no-color", "--keep-going", "--vet=off",
		"--procs="+strconv.Itoa(s.processes), "--timeout="+s.timeout.String(), "--output-dir="+reports, "--gojson-report="+name,
		"--label-filter="+s.filter, s.dir, "--")
	cmd.Args, cmd.Env = append(cmd.Args, s.args...), append(os.Environ(), s.env...)
	out, failure := cmd.CombinedOutput()
	report, err := os.Open(filepath.Join(reports, name))
	if err != nil { // Ginkgo failed before it wrote the report
		return fmt.Errorf("ginkgo %s: %w\n%s", s.dir, failure, out)
	}
	defer report.Close()
	before, skipped := len(c.failures), len(c.skips)
	if err := c.read(report); err != nil {
		return err
	}
	c.dropSkips(skipped, noReason) // Ginkgo reports specs that the filter excludes that way
	// If no spec failed, the suite itself did. The report has only its name, so return Ginkgo's output.
	if failed := len(c.failures) - before; failure != nil && failed <= 1 {
		return fmt.Errorf("ginkgo %s: %w\n%s", s.dir, failure, out)
	}
	return nil
}

// dropSkips removes the skips that mention a reason from c.skips[from:].
func (c *counts) dropSkips(from int, reason string) {
	kept := slices.DeleteFunc(c.skips[from:], func(s string) bool { return strings.Contains(s, reason) })
	c.skipped -= len(c.skips) - from - len(kept)
	c.skips = c.skips[:from+len(kept)]
}
