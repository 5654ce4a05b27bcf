package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
)

// nixRootVariable names the directory that holds /nix/store. The default is /.
const nixRootVariable = "QUOIN_NIX_ROOT"

var (
	bazel = newBuilder("bazel", "QUOIN_BAZEL")
	nix   = newBuilder("nix", "QUOIN_NIX")
)

// builder is Bazel or Nix.
type builder struct {
	name string
	argv []string
	// probe returns an error if the builder is not installed and cannot be installed. That is the only reason to skip it.
	probe func() error
}

// newBuilder returns the named builder. The environment variable may override its command, for example with a script in tools/offline.
func newBuilder(name, variable string) *builder {
	b := &builder{name: name, argv: strings.Fields(os.Getenv(variable))}
	if len(b.argv) == 0 {
		b.argv = []string{name}
	}
	b.probe = sync.OnceValue(func() error {
		if _, err := exec.LookPath(b.argv[0]); err != nil {
			return fmt.Errorf("%w; install it, or set %s (see tools/offline)", err, variable)
		}
		// --version does not evaluate the repository, so a bug in the repository cannot turn into a skip.
		return command(b.argv[0], b.args("--version")...)
	})
	return b
}

func (b *builder) args(args ...string) []string { return slices.Concat(b.argv[1:], args) }

// available reports whether the builder can run. If it cannot, available records a skip under skipName.
func (b *builder) available(c *counts, skipName string) bool {
	err := b.probe()
	if err != nil {
		c.skip(skipName, err.Error())
	}
	return err == nil
}

// builderFailure matches the lines in which Bazel and Nix name what failed.
var builderFailure = regexp.MustCompile(`(?m)^(//\S+ +(FAILED|TIMEOUT)|(ERROR|error|\w+\.sh): .*)`)

// check runs the builder at normal priority, prints its output, and counts the result as one test.
func (b *builder) check(c *counts, args ...string) {
	out, err := exec.Command(b.argv[0], b.args(args...)...).CombinedOutput()
	c.printf("%s", out)
	if err != nil {
		c.fail(b.name, fmt.Sprintf("%v: %s", err, bytes.Join(builderFailure.FindAll(out, -1), []byte(", "))))
		return
	}
	c.pass()
}

// noServer keeps Bazel in this process's session. Linux shares the CPU equally between sessions, whatever their priority, so a Bazel
// server would not yield to the tests, nor the linters to it.
const noServer = "--batch"

// bazelSample is what Bazel tests on every change.
var bazelSample = []string{"//src/server/port/oneport/...", "//src/storage/..."}

// bazelCommand returns the arguments that build or test at a level. Both need the same flags to share their results.
func bazelCommand(name string, to level) []string {
	args := []string{
		noServer, "--host_jvm_args=-XX:TieredStopAtLevel=1", // the optimizing JIT compiler does not pay off in one command
		name, "--keep_going", "--noshow_progress", "--@rules_go//go/config:gc_goopts=-dwarf=false",
	}
	if to == nightly {
		return append(args, "//...")
	}
	return slices.Concat(args, bazelSample, []string{"--test_arg=-test.short", "--build_tests_only"})
}

// compileForBazel fills Bazel's cache for bazelTests, which reports any errors.
func compileForBazel(to level) {
	if bazel.probe() == nil {
		// Compiling needs no sandbox, because rules_go passes only declared inputs to the compiler.
		args := append(bazelCommand("build", to), "--experimental_convenience_symlinks=ignore",
			"--strategy=GoCompilePkg=local", "--strategy=GoTestGenTest=local", "--strategy=GoLink=local")
		_ = command(bazel.argv[0], bazel.args(args...)...)
	}
}

// bazelTests runs the tests in Bazel's sandbox, where an undeclared input fails them. At night it also checks the targets for macOS.
func bazelTests(c *counts, to level) error {
	if !bazel.available(c, "bazel test") {
		return nil
	}
	jobs := runtime.GOMAXPROCS(0) + 1 // some tests mostly wait
	args := append(bazelCommand("test", to),
		"--test_summary=terse", fmt.Sprint("--jobs=", jobs), fmt.Sprint("--local_resources=cpu=", jobs))
	if to == nightly { // The suites are tagged manual, so //... omits them.
		args = append(args, "//e2e:e2e")
		if os.Geteuid() == 0 && runtime.GOOS == "linux" {
			args = append(args, "//robustness:lab")
		} else {
			c.skip("bazel test //robustness:lab", "it needs root on Linux")
		}
	}
	bazel.check(c, args...)
	if to == nightly {
		bazel.check(c, noServer, "build", "--nobuild", "--noshow_progress", "--platforms=@rules_go//go/toolchain:darwin_arm64", "//...")
		bazel.check(c, noServer, "build", "--noshow_progress", "//release:binaries_darwin_arm64")
	}
	return nil
}

// flake evaluates the flake and verifies its hashes. Its checks compile everything and repeat the unit tests, so they run at night.
func flake(c *counts, to level) error {
	if !nix.available(c, "nix flake check") {
		return nil
	}
	if to == nightly {
		nix.check(c, "flake", "check")
		return nil
	}
	nix.check(c, "build", "--no-link", ".#goModuleZip", ".#goModules")
	nix.check(c, "flake", "check", "--no-build", "--quiet")
	return nil
}

// distribution verifies that Bazel and Nix build the same server. At night it compares every binary, and with the go command's too.
func distribution(c *counts, to level) error {
	identical := []string{"run", "./tools/release", "identical"}
	if to < nightly {
		identical = append(identical, "--server-only")
	}
	if root := os.Getenv(nixRootVariable); root != "" {
		identical = append(identical, "--nix-root", root)
	}
	var with []string
	for _, b := range []*builder{bazel, nix} {
		if b.available(c, "building with "+b.name) {
			with = append(with, b.name)
			identical = append(identical, "--"+b.name, strings.Join(b.argv, " "))
		}
	}
	if to == nightly || len(with) < 2 {
		with = slices.Insert(with, 0, "go")
	}
	const name = "the same bytes from every builder"
	changes, err := exec.Command("git", "status", "--porcelain").Output()
	switch {
	case err != nil:
		return fmt.Errorf("git status: %w", err)
	case len(with) < 2:
		c.skip(name, "there is no second builder")
		return nil
	case len(bytes.TrimSpace(changes)) > 0:
		c.skip(name, "the tree has changes that are not committed")
		return nil
	}
	table, err := exec.Command("go", append(identical, "--with", strings.Join(with, ","))...).CombinedOutput()
	c.printf("%s", table)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	c.pass()
	return nil
}
