package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// The targets share fuzzBudget equally, but each runs for at least fuzzMinTime and at most fuzzMaxTime. Compilation does not count.
const (
	fuzzBudget  = time.Minute
	fuzzMaxTime = 5 * time.Second
	fuzzMinTime = time.Second
)

// fuzzNightly is how long each target runs at night.
const fuzzNightly = time.Minute

var fuzzFunc = regexp.MustCompile(`(?m)^func (Fuzz\w+)\(\w+ \*testing\.F\)`)

// fuzz briefly runs every fuzz target of the workspace to search for new inputs. The unit tests already cover the seed corpus and earlier
// findings in testdata. A failing input is written next to the test, and should be committed with the fix.
func fuzz(c *counts, to level) error {
	targets, err := fuzzTargets()
	if err != nil {
		return err
	}
	if len(targets) == 0 {
		return fmt.Errorf("there is no fuzz target, though there should be some")
	}
	each := max(min(fuzzBudget/time.Duration(len(targets)), fuzzMaxTime), fuzzMinTime).Round(time.Second / 10)
	if to == nightly {
		each = fuzzNightly
	}
	for _, t := range targets {
		start := time.Now()
		cmd := exec.Command("go", "test", "-run=^$", "-fuzz=^"+t.name+"$", "-fuzztime="+each.String(), "-fuzzminimizetime=20x", "./"+t.dir)
		out, err := cmd.CombinedOutput()
		if err != nil && timedOut(out) {
			c.skip(t.dir+" "+t.name, "its time was over before it had tried anything")
			continue
		}
		if err != nil {
			c.fail(t.dir+" "+t.name, failureMessage(string(out)))
			c.printf("%s\nFAIL %s %s: %v\n", out, t.dir, t.name, err)
			continue
		}
		c.pass()
		c.printf("ok   %-60s %6.1fs\n", t.dir+" "+t.name, time.Since(start).Seconds())
	}
	return nil
}

// timedOut reports whether go test failed only because the fuzz time expired at a bad moment (golang/go#48591). A real failure names an
// input.
func timedOut(out []byte) bool {
	return bytes.Contains(out, []byte("context deadline exceeded")) && !bytes.Contains(out, []byte("Failing input")) &&
		!bytes.Contains(out, []byte("failure while testing seed corpus"))
}

type fuzzTarget struct{ dir, name string }

// fuzzTargets returns the fuzz targets in the test files that git does not ignore, sorted by directory and name. It skips e2e/interop,
// which is outside the workspace.
func fuzzTargets() ([]fuzzTarget, error) {
	files, err := exec.Command("git", "ls-files", "--cached", "--others", "--exclude-standard", "*_test.go").Output()
	if err != nil {
		return nil, fmt.Errorf("git ls-files: %w", err)
	}
	var targets []fuzzTarget
	for _, file := range strings.Fields(string(files)) {
		if strings.HasPrefix(file, "e2e/interop/") {
			continue
		}
		text, err := os.ReadFile(file)
		if os.IsNotExist(err) {
			continue // deleted, but still in git's index
		}
		if err != nil {
			return nil, err
		}
		for _, match := range fuzzFunc.FindAllSubmatch(text, -1) {
			targets = append(targets, fuzzTarget{filepath.Dir(file), string(match[1])})
		}
	}
	slices.SortFunc(targets, func(a, b fuzzTarget) int { return strings.Compare(a.dir+" "+a.name, b.dir+" "+b.name) })
	return targets, nil
}
