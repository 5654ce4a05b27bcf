package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// summaryVariable names the file that GitHub Actions shows on the page of a run.
const summaryVariable = "GITHUB_STEP_SUMMARY"

// failSkips turns each skip into a failure, unless the level has caused it, or one of allowed matches its name or reason.
func (c *counts) failSkips(to level, allowed []*regexp.Regexp) {
	skips := c.skips
	c.skips, c.skipped = nil, 0
	for _, s := range skips {
		matches := func(r *regexp.Regexp) bool { return r.MatchString(s) }
		if to.leavesToTheNight(s) || slices.ContainsFunc(allowed, matches) {
			c.skip(s, "")
		} else {
			c.fail("skipped with --strict", s)
		}
	}
}

func (c *counts) totals() string {
	return fmt.Sprintf("%d passed, %d failed, %d skipped", c.passed, c.failed, c.skipped)
}

// appendSummary appends the result to a Markdown file.
func (c *counts) appendSummary(file, title string) error {
	var b strings.Builder
	fmt.Fprintf(&b, "### %s\n\n%s\n\n", title, c.totals())
	list := func(label string, lines []string) {
		if len(lines) > 0 {
			fmt.Fprintf(&b, "%s:\n\n    %s\n\n", label, strings.Join(lines, "\n    "))
		}
	}
	list("Failed", c.failures)
	list("Skipped", c.skips)
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	if _, err := f.WriteString(b.String()); err != nil {
		f.Close()
		return err
	}
	return f.Close()
}
