package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
)

// generators are the tools whose output is committed, each with the files that can make it stale.
var generators = []struct {
	tool  string
	files *regexp.Regexp
}{
	{"./tools/buildfiles", regexp.MustCompile(`\.(go|mod|bazel)$`)},
	{"./tools/tidy", moduleFiles},
	{"./tools/protogen", regexp.MustCompile(`^(src/api|src/storage/\w+pb|tools/protogen)/`)},
}

func lint(c *counts, to level) error {
	files, err := gitFiles("ls-files")
	if err != nil {
		return err
	}
	if err := lintFiles(c, files, workspace); err != nil {
		return err
	}
	if err := deadCode(); err != nil {
		return err
	}
	c.pass()
	if to < nightly {
		return nil
	}
	return lintOtherSystems(c)
}

// lintOtherSystems vets all modules and their tests for macOS, and builds the shipped ones for Windows.
func lintOtherSystems(c *counts) error {
	// Vet compiles every dependency, but only for its types, so optimization would be wasted.
	vet := []string{"vet", "-gcflags=all=-N -l -dwarf=false"}
	mac := []string{"GOOS=darwin", "GOARCH=arm64"}
	lines := [][]string{
		slices.Concat(mac, []string{"go"}, vet, []string{"work"}),
		slices.Concat(mac, []string{"GOWORK=off", "go", "-C", interopDir}, vet, []string{"./..."}),
		append([]string{"GOOS=windows", "go", "build"}, shipped...),
	}
	for _, line := range lines {
		if err := command("env", line...); err != nil {
			return err
		}
		c.pass()
	}
	return nil
}

// lintFiles checks files and what is generated from them, and lints packages of the workspace. Files may have been deleted.
func lintFiles(c *counts, files, packages []string) error {
	if err := gofmt(files); err != nil {
		return err
	}
	c.pass()
	lines, err := linesSince(lintedSince)
	if err != nil {
		return err
	}
	if err := lines.shellcheck(c, files); err != nil {
		return err
	}
	if len(packages) > 0 {
		if err := lintPackages(c, lines, "", packages); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(files, inInterop) {
		if err := lintPackages(c, lines, interopDir, []string{"./..."}); err != nil {
			return err
		}
	}
	for _, g := range generators {
		if !slices.ContainsFunc(files, g.files.MatchString) {
			continue
		}
		if err := command("go", "run", g.tool, "-check"); err != nil {
			return err
		}
		c.pass()
	}
	return nil
}

func gofmt(files []string) error {
	args := []string{"-l"}
	for _, name := range files {
		if _, err := os.Stat(name); err == nil && filepath.Ext(name) == ".go" {
			args = append(args, name)
		}
	}
	if len(args) == 1 {
		return nil
	}
	unformatted, err := output("gofmt", args...)
	if unformatted != "" {
		return fmt.Errorf("not formatted, run gofmt -w on:\n%s", unformatted)
	}
	return err
}

// lintPackages runs go vet, staticcheck and errcheck in the workspace, or in the module in dir if that is not empty.
func lintPackages(c *counts, lines newLines, dir string, packages []string) error {
	staticcheck, err := toolIn(dir, "staticcheck", packages...)
	if err != nil {
		return err
	}
	for _, cmd := range []*exec.Cmd{commandIn(dir, "go", append([]string{"vet"}, packages...)...), staticcheck} {
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", cmd, err, bytes.TrimSpace(out))
		}
		c.pass()
	}
	if err := lines.ignoredErrors(dir, packages); err != nil {
		return err
	}
	c.pass()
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
	// govulncheck loads all packages before it contacts the database, so one small package goes first.
	for _, packages := range [][]string{{"quoin.dev/api/version"}, workspace} {
		out, err := lowPriority("go", append([]string{"tool", "govulncheck"}, packages...)...).CombinedOutput()
		if err != nil && bytes.Contains(out, []byte("fetching vulnerabilities")) {
			c.skip("govulncheck", "the vulnerability database cannot be reached from here")
			return nil
		}
		if err != nil {
			return fmt.Errorf("govulncheck: %w\n%s", err, bytes.TrimSpace(out))
		}
	}
	c.pass()
	return nil
}
