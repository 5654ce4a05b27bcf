// Command check runs the repository's linters and tests, and prints one line of totals at the end.
//
//	go run ./tools/check --changed        # before a commit: lint and test what the uncommitted changes affect
//	go run ./tools/check                  # the unit tests of every module, and real clusters
//	go run ./tools/check --all            # adds lint, all specs, interoperability, the lab, the simulator, the race detector, Bazel and Nix
//	go run ./tools/check --nightly        # adds the whole lab, the Helm chart, Kubernetes, other platforms, fuzzing, and slow tests
//	go run ./tools/check unit lint        # some parts, as --all runs them
//	go run ./tools/check --strict e2e     # fail if a test is skipped
//	go run ./tools/check --list           # list the parts
package main

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// level selects how much is checked. Each level includes the ones before it.
type level int

const (
	quick   level = iota // all shipped code, in a few minutes
	all                  // everything that is likely to find a bug in a change
	nightly              // slow checks that rarely fail
)

// part is a named group of checks.
type part struct {
	name, description string
	from              level // the first level that runs it
	run               func(*counts, level) error
}

// inBackground lists the CPU-bound parts. They run at the lowest priority, on the CPU time that waiting tests leave idle.
var inBackground = []string{"lint", "workflows", "chart", "vulnerabilities"}

// precompile fills the caches of a part in the background, while the parts before it run.
var precompile = map[string]func(level){"e2e": downloadForSpecs, "race": compileForRace, "bazel": compileForBazel}

var parts = []part{
	{"lint", "gofmt, vet, staticcheck, errcheck, deadcode, shellcheck, generated files; at night, cross-compilation", all, lint},
	{"unit", "the tests of every module of the workspace", quick, unit},
	{"e2e", "real processes: one member, clusters, kills", quick, endToEnd},
	{"interop", "etcd's client, command line and data directories against quoin", all, interop},
	{"workflows", "actionlint on the GitHub workflows", all, workflows},
	{"chart", "helm lint, the values schema and rendering of the Helm chart, up-to-date manifests", nightly, chart},
	{"vulnerabilities", "govulncheck, where its database can be reached", all, vulnerabilities},
	{"fuzz", "every fuzz target of the workspace, for a few seconds", nightly, fuzz},
	{"lab", "a partition, a disk fault and a kill, on clusters in containers; quoin-lab exec; a minute of longevity", all, lab},
	{"robustness", "the whole lab: fault injection into clusters in containers and namespaces", nightly, robustness},
	{"simulation", "clusters on a simulated clock, network and disk, with fresh seeds", all, simulation},
	{"race", "unit tests with the race detector; at night, the end-to-end specs too", all, race},
	{"kubernetes", "the Helm chart and the drop-in image on a real Kubernetes cluster", nightly, kubernetes},
	{"longevity", "one cluster ages for two hours and must not grow; planted leaks are found", nightly, longevity},
	{"bazel", "the tests of storage and oneport, in Bazel's sandbox; at night, bazel test //...", all, bazelTests},
	{"nix", "the flake evaluates and its hashes are up to date; at night, all its checks", all, flake},
	{"examples", "other projects run quoin-lab exec from Bazel, Nix, Compose and the GitHub action", nightly, examples},
	{"distribution", "the same bytes from Bazel and Nix, if they are available; at night, from the go command too", all, distribution},
}

func main() {
	list := flag.Bool("list", false, "list the parts and exit")
	changed := flag.Bool("changed", false, "lint and test only what the uncommitted changes affect")
	since := flag.String("since", "", "like --changed, for all changes since this `commit`")
	runAll := flag.Bool("all", false, "run all parts and tests, except slow ones that rarely fail")
	runNightly := flag.Bool("nightly", false, "run everything")
	strict := flag.Bool("strict", false, "fail if a test or part is skipped, unless it runs only with --nightly")
	var allowedSkips []*regexp.Regexp
	flag.Func("allow-skip", "with --strict, accept skips whose name or reason matches this `regexp`; may be repeated", func(text string) error {
		allowed, err := regexp.Compile(text)
		allowedSkips = append(allowedSkips, allowed)
		return err
	})
	flag.Usage = func() {
		out := flag.CommandLine.Output()
		fmt.Fprint(out, "usage: go run ./tools/check [--all | --nightly] [--strict] [PART...]\n"+
			"       go run ./tools/check --changed | --since COMMIT\n\nflags:\n")
		flag.PrintDefaults()
		fmt.Fprint(out, "\nparts (* runs without flags, too):\n")
		printParts(out)
	}
	flag.Parse()
	if *list {
		printParts(os.Stdout)
		return
	}
	to := quick
	switch {
	case *runNightly:
		to = nightly
	case *runAll || flag.NArg() > 0:
		to = all
	}
	if *changed {
		*since = cmp.Or(*since, "HEAD")
	}
	chosen, err := choose(to, flag.Args(), *since)
	if err = cmp.Or(err, configureBuilds(), configureTests(to)); err != nil {
		fmt.Fprintln(os.Stderr, "check:", err)
		os.Exit(2)
	}
	if len(chosen) == 0 {
		fmt.Printf("Nothing has changed since %s. To check the last commit, pass --since HEAD~1.\n", *since)
		return
	}
	os.Exit(run(chosen, to, *strict, allowedSkips))
}

func printParts(out io.Writer) {
	for _, p := range parts {
		mark := " "
		if p.from == quick {
			mark = "*"
		}
		fmt.Fprintf(out, "%s %-16s %s\n", mark, p.name, p.description)
	}
}

// choose returns the parts that check the changes since a commit, or the named parts, or all that belong to a level.
func choose(to level, names []string, since string) ([]part, error) {
	if _, err := os.Stat("go.work"); err != nil {
		return nil, errors.New("run this command in the top directory of the repository")
	}
	if since != "" {
		if to != quick {
			return nil, errors.New("--changed and --since cannot be combined with --all, --nightly or the names of parts")
		}
		return changedParts(since)
	}
	for _, name := range names {
		if !slices.ContainsFunc(parts, func(p part) bool { return p.name == name }) {
			return nil, fmt.Errorf("there is no part %q; see go run ./tools/check --list", name)
		}
	}
	return slices.DeleteFunc(slices.Clone(parts), func(p part) bool {
		return !slices.Contains(names, p.name) && (len(names) > 0 || p.from > to)
	}), nil
}

// run checks the parts, prints the totals and returns the exit code.
func run(chosen []part, to level, strict bool, allowedSkips []*regexp.Regexp) int {
	total := &counts{out: os.Stdout}
	start := time.Now()
	total.checkAll(chosen, to)
	if strict {
		total.failSkips(to, allowedSkips)
	}
	for _, s := range total.skips {
		fmt.Println("skipped:", s)
	}
	for _, f := range total.failures {
		fmt.Println("failed:", f)
	}
	fmt.Printf("took %s\n", time.Since(start).Round(time.Second))
	fmt.Println(total.totals())
	if file := os.Getenv(summaryVariable); file != "" {
		if err := total.appendSummary(file, strings.Join(append([]string{"check"}, flag.Args()...), " ")); err != nil {
			fmt.Fprintln(os.Stderr, "check: write the summary:", err)
			return 1
		}
	}
	if total.failed > 0 {
		return 1
	}
	return 0
}

// checkAll runs the parts in order. Background parts run concurrently with the others, and their output is printed last.
func (c *counts) checkAll(chosen []part, to level) {
	var output bytes.Buffer
	background := &counts{out: &output}
	var running sync.WaitGroup
	compiled := map[string]chan struct{}{}
	for _, p := range chosen {
		if precompile[p.name] != nil && len(chosen) > 1 {
			compiled[p.name] = make(chan struct{})
		}
	}
	running.Go(func() {
		for _, p := range chosen {
			if done := compiled[p.name]; done != nil {
				precompile[p.name](to)
				close(done)
			}
		}
		for _, p := range chosen {
			if slices.Contains(inBackground, p.name) {
				background.check(p, to)
			}
		}
	})
	for _, p := range chosen {
		if done := compiled[p.name]; done != nil {
			start := time.Now()
			<-done
			c.printf("== %s waited %s for its build\n", p.name, time.Since(start).Round(time.Second))
		}
		if !slices.Contains(inBackground, p.name) {
			c.check(p, to)
		}
	}
	running.Wait()
	c.printf("%s", &output)
	c.passed, c.failed, c.skipped = c.passed+background.passed, c.failed+background.failed, c.skipped+background.skipped
	c.failures, c.skips = append(c.failures, background.failures...), append(c.skips, background.skips...)
}

// check runs one part, and prints a header before it and its duration after it.
func (c *counts) check(p part, to level) {
	c.printf("== %s: %s\n", p.name, p.description)
	start := time.Now()
	if err := p.run(c, to); err != nil {
		c.fail(p.name, err.Error())
		c.printf("FAIL %s: %v\n", p.name, err)
	}
	c.printf("== %s took %s\n\n", p.name, time.Since(start).Round(time.Second))
}

// counts accumulates the results of parts, and holds the writer for their output.
type counts struct {
	passed, failed, skipped int
	failures, skips         []string
	out                     io.Writer
}

func (c *counts) printf(format string, args ...any) { fmt.Fprintf(c.out, format, args...) }

func (c *counts) pass() { c.passed++ }

func (c *counts) fail(name, message string) {
	c.failed++
	c.failures = append(c.failures, summaryLine(name, message))
}

func (c *counts) skip(name, reason string) {
	c.skipped++
	c.skips = append(c.skips, summaryLine(name, reason))
}

// summaryLine formats a name and a message as one line. It truncates long messages to keep the summary readable.
func summaryLine(name, message string) string {
	const maxBytes = 500
	if message = strings.Join(strings.Fields(message), " "); len(message) > maxBytes {
		message = strings.ToValidUTF8(message[:maxBytes], "") + "…"
	}
	return strings.TrimSuffix(name+": "+message, ": ")
}
