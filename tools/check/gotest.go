package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// event is one line of `go test -json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// failureStart matches the start of a line from a test's Error, Fatal or Log, or of Ginkgo's message for a failed spec.
var failureStart = regexp.MustCompile(`(?m)^[ \t]*([\w.-]+\.go:\d+: |\[FAILED\] )`)

// maxLineBytes bounds one line of test output.
const maxLineBytes = 16 << 20

// goTest runs go test and counts the results. It prints the output of failed tests, and one line per package.
func goTest(c *counts, dir string, args ...string) error { return goTestWith(c, nil, dir, args...) }

// goTestWith is goTest with more environment variables.
func goTestWith(c *counts, env []string, dir string, args ...string) error {
	cmd := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	cmd.Dir = dir
	cmd.Stderr = os.Stderr
	if dir != "" {
		env = append(env, "GOWORK=off")
	}
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	before := c.failed
	readErr := c.read(out)
	err = cmd.Wait()
	if err != nil && c.failed == before {
		return fmt.Errorf("go test %s: %w", strings.Join(args, " "), err)
	}
	return readErr
}

// read counts the results in a report in the format of `go test -json`.
func (c *counts) read(report io.Reader) error {
	outputs := map[string]*strings.Builder{}
	lines := bufio.NewScanner(report)
	lines.Buffer(nil, maxLineBytes)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			c.printf("%s\n", lines.Text()) // output of the toolchain, not of a test
			continue
		}
		c.record(e, outputs)
	}
	return lines.Err()
}

// record processes one event. outputs holds the output of unfinished tests and packages, by name.
func (c *counts) record(e event, outputs map[string]*strings.Builder) {
	name := strings.TrimSuffix(e.Package+" "+e.Test, " ")
	o := outputs[name]
	if o == nil {
		o = new(strings.Builder)
		outputs[name] = o
	}
	switch e.Action {
	case "output", "build-output":
		o.WriteString(e.Output)
		return
	case "pass":
		if e.Test != "" {
			c.pass()
		} else {
			c.printf("ok   %-60s %6.1fs\n", e.Package, e.Elapsed)
		}
	case "skip":
		if e.Test != "" {
			c.skip(name, skipReason(o.String()))
		}
	case "fail", "build-fail":
		if e.Test == "" {
			c.failUnfinished(e.Package, outputs)
		}
		c.fail(name, failureMessage(o.String()))
		c.printf("%s", o.String())
		c.printf("FAIL %-60s %6.1fs\n", name, e.Elapsed)
	default:
		return
	}
	delete(outputs, name)
}

// failUnfinished reports the tests that were running when their package timed out or crashed. They get no event of their own, and the
// goroutine dump is in the output of one of them.
func (c *counts) failUnfinished(pkg string, outputs map[string]*strings.Builder) {
	for _, name := range slices.Sorted(maps.Keys(outputs)) {
		if !strings.HasPrefix(name, pkg+" ") {
			continue
		}
		output := outputs[name].String()
		delete(outputs, name)
		if strings.Contains(output, "=== PAUSE") && !strings.Contains(output, "=== CONT") {
			continue // a parallel test that was never resumed
		}
		c.fail(name, "did not finish "+strings.Join(testFrame.FindAllString(output, -1), " "))
		c.printf("%s", output)
	}
}

// testFrame matches the positions in test files in a goroutine dump.
var testFrame = regexp.MustCompile(`\w+_test\.go:\d+`)

// failureMessage returns a failed test's output from the first line that starts with a source position or with Ginkgo's [FAILED].
func failureMessage(output string) string {
	at := failureStart.FindStringIndex(output)
	if at == nil {
		return ""
	}
	return strings.TrimPrefix(strings.TrimSpace(output[at[0]:]), "[FAILED] ")
}

const noReason = "no reason given"

// skipReason returns the message of a skipped test, ignoring the status lines around it.
func skipReason(output string) string {
	if _, reason, ok := strings.Cut(output, "[SKIPPED] "); ok { // Ginkgo
		output = reason
	}
	for _, line := range strings.Split(output, "\n") {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "===") && !strings.HasPrefix(line, "---") && !strings.HasPrefix(line, "> ") {
			return line
		}
	}
	return noReason
}
