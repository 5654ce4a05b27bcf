package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"
)

// shipped matches every package of the published modules.
var shipped = []string{
	"quoin.dev/api/...", "quoin.dev/pkg/...", "quoin.dev/client/...", "quoin.dev/storage/...",
	"quoin.dev/server/...", "quoin.dev/ctl/...", "quoin.dev/utl/...", "quoin.dev/proxy/...", "quoin.dev/backup/...",
}

// workspace matches every package of every module in the workspace.
var workspace = append([]string{"./..."}, shipped...)

// checked returns the package patterns that a level covers. The quick level covers the shipped code and the repository's policy checks.
// Higher levels add the lab and the tools, whose many dependencies are slow to compile.
func checked(to level) []string {
	if to >= all {
		return workspace
	}
	return append([]string{"./tools/policy", "./tools/check"}, shipped...)
}

// lowPriority returns a command that yields the CPU to tests, on systems that have nice.
func lowPriority(name string, args ...string) *exec.Cmd {
	if _, err := exec.LookPath("nice"); err != nil {
		return exec.Command(name, args...)
	}
	return exec.Command("nice", append([]string{"-n", "19", name}, args...)...)
}

// command runs a tool at low priority. If the tool fails, the error includes its output.
func command(name string, args ...string) error {
	cmd := lowPriority(name, args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

func lint(c *counts, to level) error {
	files, err := exec.Command("git", "ls-files", "*.go").Output()
	if err != nil {
		return fmt.Errorf("git ls-files: %w", err)
	}
	unformatted, err := exec.Command("gofmt", append([]string{"-l"}, strings.Fields(string(files))...)...).Output()
	if err != nil {
		return fmt.Errorf("gofmt: %w", err)
	}
	if len(unformatted) > 0 {
		return fmt.Errorf("not formatted, run gofmt -w on:\n%s", unformatted)
	}
	c.pass()
	if err := command("go", append([]string{"vet"}, checked(to)...)...); err != nil {
		return err
	}
	c.pass()
	if err := command("go", "run", "./tools/buildfiles", "-check"); err != nil {
		return err
	}
	c.pass()
	if to < all {
		return nil
	}
	if err := command("go", append([]string{"tool", "staticcheck"}, workspace...)...); err != nil {
		return err
	}
	c.pass()
	if err := lintInterop(); err != nil {
		return err
	}
	c.pass()
	if to < nightly { // Each system compiles all dependencies again.
		return nil
	}
	for _, system := range []string{"windows", "darwin"} {
		if err := command("env", append([]string{"GOOS=" + system, "CGO_ENABLED=0", "go", "build"}, shipped...)...); err != nil {
			return err
		}
		c.pass()
	}
	return nil
}

// lintInterop runs the same linters on e2e/interop, which is outside the workspace and has no tools of its own.
func lintInterop() error {
	staticcheck, err := exec.Command("go", "tool", "-n", "staticcheck").Output()
	if err != nil {
		return fmt.Errorf("go tool -n staticcheck: %w", err)
	}
	for _, linter := range [][]string{{"go", "vet"}, {strings.TrimSpace(string(staticcheck))}} {
		cmd := lowPriority(linter[0], append(linter[1:], "./...")...)
		cmd.Dir, cmd.Env = "e2e/interop", append(os.Environ(), "GOWORK=off")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s in %s: %w\n%s", cmd, cmd.Dir, err, bytes.TrimSpace(out))
		}
	}
	return nil
}

// actionlint is not in go.mod, so that Bazel and Nix need not fetch its dependencies. The checksum database verifies it.
const actionlint = "github.com/rhysd/actionlint/cmd/actionlint@v1.7.12"

func workflows(c *counts, _ level) error {
	if err := command("go", "run", actionlint); err != nil {
		return err
	}
	c.pass()
	return nil
}

// vulnerabilities fails if our code reaches a known vulnerability. It is skipped if the vulnerability database is unreachable.
func vulnerabilities(c *counts, _ level) error {
	out, err := lowPriority("go", append([]string{"tool", "govulncheck"}, workspace...)...).CombinedOutput()
	switch {
	case err == nil:
		c.pass()
		return nil
	case bytes.Contains(out, []byte("fetching vulnerabilities")):
		c.skip("govulncheck", "the vulnerability database cannot be reached from here")
		return nil
	}
	return fmt.Errorf("govulncheck: %w\n%s", err, bytes.TrimSpace(out))
}

func unit(c *counts, to level) error {
	list, err := exec.Command("go", append([]string{"list"}, checked(to)...)...).Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	packages := slices.DeleteFunc(strings.Fields(string(list)), func(p string) bool {
		return strings.HasPrefix(p, "quoin.dev/quoin/e2e") || strings.HasPrefix(p, "quoin.dev/quoin/robustness") || p == chartPackage ||
			to < nightly && slices.Contains(nightlyOnly, p)
	})
	if to == nightly {
		if err := errors.Join(os.Setenv("QUOIN_SALVAGE_SEEDS", "200"), os.Setenv("QUOIN_FENCE_STEPS", "2")); err != nil { // the tests inherit them
			return err
		}
	}
	slices.SortStableFunc(packages, func(a, b string) int { return -cmp.Compare(slices.Index(slowest, a), slices.Index(slowest, b)) })
	// Run one more package than there are CPUs, because the slowest ones mostly wait.
	return goTest(c, "", append([]string{noVet, fmt.Sprint("-p=", runtime.GOMAXPROCS(0)+1)}, packages...)...)
}

// nightlyOnly lists the packages whose tests take minutes and rarely fail.
var nightlyOnly = []string{
	"quoin.dev/quoin/e2e/manual", "quoin.dev/quoin/e2e/platforms", "quoin.dev/quoin/tools/release/assemble", "quoin.dev/quoin/tools/release/modproxy",
}

// slowest lists the packages whose tests wait for minutes. They start first, in reverse order, to overlap with the CPU-bound ones.
var slowest = []string{"quoin.dev/server/embed", "quoin.dev/client", "quoin.dev/server/member"}

// noVet stops go test from repeating some of the vet checks that lint runs on all workspace packages.
const noVet = "-vet=off"

// parallelism is the number of mostly idle tests that run concurrently. It is as many as two cores can sustain.
const parallelism = 3

// Spec labels. Specs with neither label run at the levels all and nightly.
const (
	essentialLabel = "essential" // runs at every level; covers the core features
	nightlyLabel   = "nightly"   // slow, and has not found a bug for a long time
)

func endToEnd(c *counts, to level) error {
	filter := map[level]string{quick: essentialLabel, all: "!" + nightlyLabel}[to]
	if err := specs(c, "./e2e", filter, parallelism, 40*time.Minute); err != nil || to == quick {
		return err
	}
	if to == nightly {
		for _, variable := range []string{"QUOIN_PROCESSORS", "QUOIN_MANUAL", "QUOIN_ADVICE"} { // the tests inherit them
			if err := os.Setenv(variable, "all"); err != nil {
				return err
			}
		}
	}
	list, err := exec.Command("go", "list", "./e2e/...").Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	const console = "quoin.dev/quoin/e2e/console"
	if to == nightly { // the browser runs alone, since it needs both CPUs
		if err := goTest(c, "", noVet, "-timeout=20m", console); err != nil {
			return err
		}
	}
	others := slices.DeleteFunc(strings.Fields(string(list)), func(p string) bool {
		return p == "quoin.dev/quoin/e2e" || p == console || p == kubernetesPackage || to < nightly && slices.Contains(nightlyOnly, p)
	})
	return goTest(c, "", append([]string{noVet, "-timeout=40m"}, others...)...)
}

// interop tests e2e/interop, a separate module that is not in go.work. Its tests wait most of the time.
func interop(c *counts, to level) error {
	if _, err := os.Stat("e2e/interop/go.mod"); err != nil {
		return err
	}
	args := []string{"-count=1", fmt.Sprint("-parallel=", parallelism+1), "-timeout=45m"}
	if to == all { // without ./backup, which takes four minutes
		return goTest(c, "e2e/interop", append(args, ".", "./bothclients", "./migration", "./parity", "./randomkv")...)
	}
	seed := cmp.Or(os.Getenv("PARITY_SEED"), time.Now().Format("060102")+"000") // new cases every day
	// The tests inherit these.
	if err := errors.Join(os.Setenv("INTEROP_OTHERS", "1"), os.Setenv("INTEROP_MIGRATION", "all"),
		os.Setenv("PARITY_SEED", seed), os.Setenv("PARITY_CASES", "600")); err != nil {
		return err
	}
	return goTest(c, "e2e/interop", append(args, "./...")...)
}

// robustness tests one package at a time, because clusters under fault injection are timing-sensitive and must not compete.
func robustness(c *counts, to level) error {
	variables := map[string]string{"QUOIN_LAB_SHARE": "half"}
	if to == nightly {
		variables = map[string]string{"QUOIN_LAB_MUTANTS": "all", "QUOIN_LAB_MIXED": "3.5.37"}
	}
	for name, value := range variables {
		if err := os.Setenv(name, value); err != nil { // the tests inherit it
			return err
		}
	}
	return goTest(c, "", noVet, "-p=1", "-timeout=90m", "./robustness/...")
}
