// Command check runs what has to hold before a change lands, and ends with one line of counts.
//
//	go run ./tools/check                  # what every change is tried with; 10 minutes on 2 processors
//	go run ./tools/check --all            # every spec, interoperability, the lab, other builders, fuzzing; 45 minutes more
//	go run ./tools/check --nightly        # and what is slow and rarely finds anything
//	go run ./tools/check unit lint        # some parts, as --all runs them
//	go run ./tools/check --list           # the names of the parts
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

// level says how much is checked. Each level includes the ones before it.
type level int

const (
	quick   level = iota // every part of what ships, within 10 minutes on 2 processors
	all                  // everything that may find a fault in a change
	nightly              // what is slow and rarely finds anything
)

// part is one thing to check.
type part struct {
	name, what string
	from       level // the first level that runs it
	run        func(*counts, level) error
}

var parts = []part{
	{"lint", "gofmt, go vet, staticcheck, fresh BUILD files, compilers of other systems", quick, lint},
	{"unit", "the tests of every module of the workspace", quick, unit},
	{"e2e", "real processes: one member, clusters, kills", quick, endToEnd},
	{"interop", "etcd's client, command line and data directories against quoin", quick, interop},
	{"vulnerabilities", "govulncheck, where its database can be reached", all, vulnerabilities},
	{"fuzz", "every fuzz target of the workspace, for a few seconds", all, fuzz},
	{"robustness", "the lab: clusters in containers and namespaces, harmed and judged", all, robustness},
	{"simulation", "clusters on a simulated clock, network and disk, with fresh seeds", all, simulation},
	{"distribution", "the same bytes from the go command, Bazel and Nix, where these can be had", all, distribution},
}

func main() {
	list := flag.Bool("list", false, "list the parts and exit")
	whole := flag.Bool("all", false, "run every part, and every test of it that may find a fault in a change")
	slow := flag.Bool("nightly", false, "run everything, also what is slow and rarely finds anything")
	flag.Usage = func() {
		out := flag.CommandLine.Output()
		fmt.Fprint(out, "usage: go run ./tools/check [--all | --nightly] [PART...]\n\nflags:\n")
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
	case *slow:
		to = nightly
	case *whole || flag.NArg() > 0:
		to = all
	}
	os.Exit(run(to, flag.Args()))
}

func printParts(out io.Writer) {
	for _, p := range parts {
		mark := " "
		if p.from == quick {
			mark = "*"
		}
		fmt.Fprintf(out, "%s %-16s %s\n", mark, p.name, p.what)
	}
}

// run checks the named parts, or all that belong to a level, and returns the exit code.
func run(to level, names []string) int {
	for _, name := range names {
		if !slices.ContainsFunc(parts, func(p part) bool { return p.name == name }) {
			fmt.Fprintf(os.Stderr, "check: there is no part %q; see go run ./tools/check --list\n", name)
			return 2
		}
	}
	total := &counts{out: os.Stdout}
	begun := time.Now()
	for _, p := range parts {
		if len(names) == 0 && p.from <= to || slices.Contains(names, p.name) {
			total.check(p, to)
		}
	}
	for _, s := range total.skips {
		fmt.Println("skipped:", s)
	}
	for _, f := range total.failures {
		fmt.Println("failed:", f)
	}
	fmt.Printf("took %s\n", time.Since(begun).Round(time.Second))
	fmt.Printf("%d passed, %d failed, %d skipped\n", total.passed, total.failed, total.skipped)
	if total.failed > 0 {
		return 1
	}
	return 0
}

// check runs one part, between two lines that name it.
func (c *counts) check(p part, to level) {
	c.printf("== %s: %s\n", p.name, p.what)
	start := time.Now()
	if err := p.run(c, to); err != nil {
		c.failed++
		c.printf("FAIL %s: %v\n", p.name, err)
	}
	c.printf("== %s took %s\n\n", p.name, time.Since(start).Round(time.Second))
}

// counts is the sum over some parts, and where they print.
type counts struct {
	passed, failed, skipped int
	failures, skips         []string
	out                     io.Writer
}

func (c *counts) printf(format string, args ...any) { fmt.Fprintf(c.out, format, args...) }

func (c *counts) pass() { c.passed++ }

func (c *counts) fail(name, said string) {
	c.failed++
	c.failures = append(c.failures, line(name, said))
}

func (c *counts) skip(name, reason string) {
	c.skipped++
	c.skips = append(c.skips, line(name, reason))
}

// line is a name and what was said of it, cut to what a reader of many lines takes in.
func line(name, said string) string {
	const most = 500
	if said = strings.Join(strings.Fields(said), " "); len(said) > most {
		said = strings.ToValidUTF8(said[:most], "") + "…"
	}
	return strings.TrimSuffix(name+": "+said, ": ")
}
