package main

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// lintedSince is the last commit before errcheck and shellcheck were added. They check only the lines that are newer.
const lintedSince = "bb39610dc2c40eb8a40f3e7cc1f30d95d0992fb9"

// newLines holds the ranges of added or changed lines, by file.
type newLines map[string][]lineRange

// lineRange is the lines from first up to, but not including, end.
type lineRange struct{ first, end int }

var (
	hunkHeader = regexp.MustCompile(`^@@ -\S+ \+(\d+)(?:,(\d+))? @@`)
	finding    = regexp.MustCompile(`^(.+?):(\d+):\d+:`)
	// A deferred Close is cleanup. Code that needs its result calls Close explicitly.
	deferredClose = regexp.MustCompile(`:\s+defer .*\.Close\(\)(\s*//.*)?$`)
)

// linesSince compares the Go files and shell scripts of the working tree with a commit. Renaming a file makes none of its lines new.
func linesSince(commit string) (newLines, error) {
	diff, err := output("git", "-c", "core.quotePath=false", "diff", "--no-color", "--no-ext-diff", "--no-prefix", "--unified=0",
		"--find-renames", "-l0", commit, "--", "*.go", "*.sh", ciScript)
	if err != nil {
		return nil, fmt.Errorf("%w\nthe linters need the history; in a shallow clone, run git fetch --unshallow", err)
	}
	lines, file := newLines{}, ""
	for line := range strings.Lines(diff) {
		if name, ok := strings.CutPrefix(line, "+++ "); ok {
			file = strings.TrimSpace(name)
		} else if m := hunkHeader.FindStringSubmatch(line); m != nil && m[2] != "0" {
			first, _ := strconv.Atoi(m[1])
			count, _ := strconv.Atoi(m[2]) // git omits a count of 1
			lines[file] = append(lines[file], lineRange{first, first + max(count, 1)})
		}
	}
	untracked, err := gitFiles("ls-files", "--others", "--exclude-standard")
	for _, file := range untracked {
		lines[file] = []lineRange{{1, math.MaxInt}}
	}
	return lines, err
}

func (l newLines) contains(file string, line int) bool {
	return slices.ContainsFunc(l[file], func(r lineRange) bool { return r.first <= line && line < r.end })
}

// lint runs a linter that prints findings as FILE:LINE:COLUMN: TEXT and then exits with status 1. It returns those on new lines.
func (l newLines) lint(linter *exec.Cmd) (findings []string, err error) {
	var stderr bytes.Buffer
	linter.Stderr = &stderr
	out, err := linter.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); err != nil && (!ok || exit.ExitCode() != 1 || len(out) == 0) {
		return nil, fmt.Errorf("%s: %w\n%s%s", linter, err, out, &stderr)
	}
	for line := range strings.Lines(string(out)) {
		m := finding.FindStringSubmatch(line)
		if m == nil {
			return nil, fmt.Errorf("%s: unexpected output: %s", linter, line)
		}
		number, _ := strconv.Atoi(m[2])
		if l.contains(filepath.ToSlash(filepath.Join(linter.Dir, m[1])), number) {
			findings = append(findings, strings.TrimSpace(line))
		}
	}
	return findings, nil
}

// harmlessErrors lists the functions whose errors may be ignored silently. It is relative to the repository.
const harmlessErrors = "tools/check/errcheck.txt"

// ignoredErrors fails if a new line in packages ignores an error without assigning it to _. dir is relative to the repository.
func (l newLines) ignoredErrors(dir string, packages []string) error {
	harmless, err := filepath.Abs(harmlessErrors)
	if err != nil {
		return err
	}
	errcheck, err := toolIn(dir, "errcheck", append([]string{"-ignoregenerated", "-exclude", harmless}, packages...)...)
	if err != nil {
		return err
	}
	findings, err := l.lint(errcheck)
	if findings = slices.DeleteFunc(findings, deferredClose.MatchString); len(findings) > 0 {
		return fmt.Errorf("errors are ignored; handle each, or assign it to _ and say why:\n%s", strings.Join(findings, "\n"))
	}
	return err
}

// ciScript is the only shell script whose name does not end in .sh.
const ciScript = ".ci/run"

// shellcheck checks the new lines of the shell scripts among files. Files may have been deleted.
func (l newLines) shellcheck(c *counts, files []string) error {
	scripts := slices.DeleteFunc(slices.Clone(files), func(name string) bool {
		_, err := os.Stat(name)
		return err != nil || len(l[name]) == 0 || (filepath.Ext(name) != ".sh" && name != ciScript)
	})
	if len(scripts) == 0 {
		return nil
	}
	if _, err := exec.LookPath("shellcheck"); err != nil {
		c.skip("shellcheck", "it is not installed")
		return nil
	}
	findings, err := l.lint(lowPriority("shellcheck", append([]string{"--format=gcc", "--external-sources"}, scripts...)...))
	if err != nil {
		return err
	}
	if len(findings) > 0 {
		return fmt.Errorf("shellcheck:\n%s", strings.Join(findings, "\n"))
	}
	c.pass()
	return nil
}
