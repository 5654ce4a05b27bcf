package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// repository changes to a new git repository whose only commit has files.
func repository(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	write(t, files)
	git(t, "init")
	git(t, "add", ".")
	git(t, "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", "commit", "-m", "first")
}

func git(t *testing.T, args ...string) {
	t.Helper()
	NewWithT(t).Expect(output("git", args...)).Error().NotTo(HaveOccurred())
}

func write(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		NewWithT(t).Expect(os.WriteFile(name, []byte(text), 0o600)).To(Succeed())
	}
}

func TestErrcheckReportsOnlyNewLines(t *testing.T) {
	g := NewWithT(t)
	errcheck, err := output("go", "tool", "-n", "errcheck")
	g.Expect(err).NotTo(HaveOccurred())
	const old = "package p\n\nimport \"os\"\n\nfunc F() {\n\tos.Remove(\"old\")\n}\n"
	repository(t, map[string]string{"go.mod": "module p\n", "a.go": old})
	t.Setenv("GOWORK", "off")
	findings := func() ([]string, error) {
		lines, err := linesSince("HEAD")
		g.Expect(err).NotTo(HaveOccurred())
		return lines.lint(exec.Command(errcheck, "."))
	}

	git(t, "mv", "a.go", "renamed.go")
	g.Expect(findings()).To(BeEmpty())

	write(t, map[string]string{
		"renamed.go":   strings.Replace(old, "}", "\tos.Remove(\"added\")\n}", 1),
		"untracked.go": strings.NewReplacer("F()", "G()", "old", "untracked").Replace(old),
	})
	g.Expect(findings()).To(ConsistOf(ContainSubstring(`"added"`), ContainSubstring(`"untracked"`)))

	write(t, map[string]string{"untracked.go": "package p\n\nvar x int = \"\"\n"})
	_, err = findings()
	g.Expect(err).To(HaveOccurred(), "a linter that cannot run has not passed")
}

func TestShellcheckReportsOnlyNewLines(t *testing.T) {
	if _, err := exec.LookPath("shellcheck"); err != nil {
		t.Skip("shellcheck is not installed")
	}
	g := NewWithT(t)
	const old = "#!/bin/sh\nrm $1\n"
	repository(t, map[string]string{"a.sh": old})
	check := func(added string) error {
		write(t, map[string]string{"a.sh": old + added})
		lines, err := linesSince("HEAD")
		g.Expect(err).NotTo(HaveOccurred())
		return lines.shellcheck(new(counts), []string{"a.sh", "deleted.sh"})
	}
	g.Expect(check("rm \"$2\"\n")).To(Succeed())
	g.Expect(check("rm $2\n")).To(MatchError(ContainSubstring("a.sh:3:")))
}

func TestDeadCodeIsReportedOutsideExemptPackages(t *testing.T) {
	g := NewWithT(t)
	deadcode, err := output("go", "tool", "-n", "deadcode")
	g.Expect(err).NotTo(HaveOccurred())
	t.Chdir(t.TempDir())
	t.Setenv("GOWORK", "off")
	g.Expect(os.Mkdir("lib", 0o700)).To(Succeed())
	write(t, map[string]string{
		"go.mod":                       "module p\n",
		"main.go":                      "package main\n\nimport \"p/lib\"\n\nfunc main() { lib.Used() }\n",
		filepath.Join("lib", "lib.go"): "package lib\n\nfunc Used() {}\n\nfunc Unused() {}\n",
	})
	report, err := output(deadcode, "-json", "./...")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(unreachable([]byte(report), nil)).To(MatchError(HaveSuffix("lib.go:5: Unused")))
	g.Expect(unreachable([]byte(report), []string{"p/lib"})).To(Succeed())
}
