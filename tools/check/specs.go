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

// specs runs a Ginkgo suite in parallel processes, and counts every spec whose labels match filter. An empty filter matches all specs. The
// processes take specs from one queue. The specs must spend most of their time waiting.
func specs(c *counts, dir, filter string, processes int, timeout time.Duration) error {
	reports, err := os.MkdirTemp("", "quoin-check-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(reports)
	const name = "specs.json"
	cmd := exec.Command("go", "run", "github.com/onsi/ginkgo/v2/ginkgo", "run", "--no-color", "--keep-going",
		"--procs="+strconv.Itoa(processes), "--timeout="+timeout.String(), "--output-dir="+reports, "--gojson-report="+name,
		"--label-filter="+filter, dir)
	out, failure := cmd.CombinedOutput()
	report, err := os.Open(filepath.Join(reports, name))
	if err != nil { // Ginkgo failed before it wrote the report
		return fmt.Errorf("ginkgo %s: %w\n%s", dir, failure, out)
	}
	defer report.Close()
	before, skipped := len(c.failures), len(c.skips)
	if err := c.read(report); err != nil {
		return err
	}
	c.dropFilteredSkips(skipped)
	// If no spec failed, the suite itself did. The report has only its name, so return Ginkgo's output.
	if failed := len(c.failures) - before; failure != nil && failed <= 1 {
		return fmt.Errorf("ginkgo %s: %w\n%s", dir, failure, out)
	}
	return nil
}

// dropFilteredSkips removes the skips without a reason from c.skips[from:]. Ginkgo reports specs that the filter excludes that way.
func (c *counts) dropFilteredSkips(from int) {
	kept := slices.DeleteFunc(c.skips[from:], func(s string) bool { return strings.HasSuffix(s, noReason) })
	c.skipped -= len(c.skips) - from - len(kept)
	c.skips = c.skips[:from+len(kept)]
}
