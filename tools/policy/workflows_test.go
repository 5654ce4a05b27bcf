package policy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/tools/internal/trial"
)

// TestWorkflowPins checks that actions are pinned by commit, and that only release/table.json names the Go version.
func TestWorkflowPins(t *testing.T) {
	g := NewWithT(t)
	workflows, err := filepath.Glob(filepath.Join(root, ".github/workflows/*.yml"))
	g.Expect(workflows, err).NotTo(BeEmpty())
	actions, err := filepath.Glob(filepath.Join(root, ".github/actions/*/action.yml"))
	g.Expect(actions, err).NotTo(BeEmpty())
	uses := regexp.MustCompile(`\buses: (.*)`)
	for _, file := range append(workflows, actions...) {
		text, err := os.ReadFile(file)
		g.Expect(err).NotTo(HaveOccurred())
		for _, match := range uses.FindAllStringSubmatch(string(text), -1) {
			g.Expect(match[1]).To(MatchRegexp(`^(\./\S+|\S+@[0-9a-f]{40} # v[\d.]+)$`), file)
		}
		g.Expect(regexp.MustCompile(`go1\.\d+|go-version: *["']?\d`).FindString(string(text))).To(BeEmpty(), file)
	}
}

// script runs a script from .github/scripts in a temporary copy of .github. It returns that directory and the exit code.
func script(t *testing.T, name string, args ...string) (dir string, code int) {
	t.Helper()
	g := NewWithT(t)
	dir = t.TempDir()
	g.Expect(os.CopyFS(filepath.Join(dir, ".github"), os.DirFS(filepath.Join(root, ".github")))).To(Succeed())
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("the workflows' scripts need bash")
	}
	cmd := exec.Command(filepath.Join(dir, ".github", "scripts", name), args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GITHUB_STEP_SUMMARY="+filepath.Join(dir, "summary"))
	g.Expect(cmd.Start()).To(Succeed())
	_ = cmd.Wait() // The exit code is the result.
	return dir, cmd.ProcessState.ExitCode()
}

func TestReportScriptKeepsOutputAndExitCode(t *testing.T) {
	g := NewWithT(t)
	dir, code := script(t, "report.sh", "lab", "sh", "-c", "echo inconclusive >&2; exit 3")
	g.Expect(code).To(Equal(3))
	g.Expect(os.ReadFile(filepath.Join(dir, "reports", "lab.log"))).To(BeEquivalentTo("inconclusive\n"))
	g.Expect(os.ReadFile(filepath.Join(dir, "summary"))).To(BeEquivalentTo("### lab: exit status 3\n\n    inconclusive\n\n"))
}

func TestCheckScriptRejectsSkippedSuites(t *testing.T) {
	g := NewWithT(t)
	calls := trial.Command(t, "go", "exit 1")
	_, code := script(t, "check.sh", "unit")
	g.Expect(code).To(Equal(1))
	call := regexp.MustCompile(`^run \./tools/check --strict --allow-skip (.+) unit\n$`).FindStringSubmatch(calls())
	g.Expect(call).NotTo(BeNil(), calls())

	allowed := regexp.MustCompile(call[1])
	for _, reason := range []string{"needs root", "there is no Chromium here", "the vulnerability database can not be reached from here"} {
		g.Expect(allowed.MatchString(reason)).To(BeFalse(), reason)
	}
	for reason := range strings.SplitSeq(call[1], "|") {
		grep := exec.Command("git", "grep", "--quiet", "--extended-regexp", "-e", reason, "--", "*.go")
		grep.Dir = root
		g.Expect(grep.Run()).To(Succeed(), "no test skips with %q; update .github/allowed-skips.txt", reason)
	}
}

// TestLabJobsHaveTheHistory checks that the lab can build earlier releases.
func TestLabJobsHaveTheHistory(t *testing.T) {
	g := NewWithT(t)
	for _, workflow := range []string{"ci.yml", "nightly.yml"} {
		text, err := os.ReadFile(filepath.Join(root, ".github/workflows", workflow))
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(string(text)).To(ContainSubstring("quoin-lab run"), workflow)
		for job := range strings.SplitSeq(string(text), "runs-on:") {
			if strings.Contains(job, "quoin-lab run") {
				g.Expect(job).To(ContainSubstring("fetch-depth: 0"), workflow)
			}
		}
	}
}
