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
	if err := command("go", append([]string{"tool", "staticcheck"}, workspace...)...); err != nil {
		return err
	}
	c.pass()
	if err := lintInterop(); err != nil {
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

// lintFiles checks the format of files and what is generated from them, and vets packages. Files may have been deleted.
func lintFiles(c *counts, files, packages []string) error {
	if err := gofmt(files); err != nil {
		return err
	}
	c.pass()
	if len(packages) > 0 {
		if err := command("go", append([]string{"vet"}, packages...)...); err != nil {
			return err
		}
		c.pass()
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

// lintInterop runs the same linters on e2e/interop, which is outside the workspace and has no tools of its own.
func lintInterop() error {
	staticcheck, err := exec.Command("go", "tool", "-n", "staticcheck").Output()
	if err != nil {
		return fmt.Errorf("go tool -n staticcheck: %w", err)
	}
	for _, linter := range [][]string{{"go", "vet"}, {strings.TrimSpace(string(staticcheck))}} {
		cmd := lowPriority(linter[0], append(linter[1:], "./...")...)
		cmd.Dir, cmd.Env = interopDir, append(os.Environ(), "GOWORK=off")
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
