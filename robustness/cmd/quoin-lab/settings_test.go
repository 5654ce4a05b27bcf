//go:build linux

package main

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/robustness/plan"
	"quoin.dev/quoin/robustness/report"
	"quoin.dev/quoin/robustness/runner"
)

// brokenServer prints a version, and otherwise exits with an error.
const brokenServer = `#!/bin/sh
case "$*" in *--version) echo 'etcd Version: 3.5.99'; exit ;; esac
echo 'license expired'; exit 7
`

// outsideCheckout changes to an empty directory with ./server in it, and takes Go off PATH.
func outsideCheckout(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("PATH", filepath.Join(dir, "empty"))
	t.Setenv("GITHUB_STEP_SUMMARY", filepath.Join(dir, "summary.md"))
	NewWithT(t).Expect(os.WriteFile("server", []byte(brokenServer), 0o755)).To(Succeed())
}

func TestARunThatProvesNothingIsReportedEverywhere(t *testing.T) {
	type test struct {
		name, reason string
		args         []string
	}
	tests := []test{
		{"wrong path", "no such file", []string{"kill-leader", "--server=./missing"}},
		{"no server", "name the binary to test with --server", []string{"--profile=nightly"}},
		{"script in a container", "not statically linked", []string{"kill-leader", "--server=./server", "--host=containers"}},
	}
	if err := runner.CanRun(t.Context(), runner.HostNamespaces); err != nil {
		tests = append(tests, test{"no privileges", err.Error(), []string{"kill-leader", "--server=./server"}})
	} else {
		tests = append(tests,
			test{"server exits", "license expired", []string{"kill-leader", "--server=./server"}},
			test{"all skipped", "adjustable clock", []string{"clock-jumps", "--server=./server"}},
			test{"nightly ends if nothing can run", "--race builds", []string{"--profile=nightly", "--server=./server", "--race"}},
		)
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			g := NewWithT(t)
			outsideCheckout(t)
			out, err := run(t, append([]string{"run", "--out=out"}, test.args...)...)
			g.Expect(exitCode(err)).To(Equal(exitInconclusive), out)
			g.Expect(out).To(ContainSubstring(test.reason))
			g.Expect(os.ReadFile("out/" + report.JUnitName)).To(And(ContainSubstring(test.reason), ContainSubstring(`errors="1"`), ContainSubstring("lab.commit")))
			g.Expect(os.ReadFile("summary.md")).To(And(ContainSubstring(test.reason), ContainSubstring("INCONCLUSIVE")))

			pages, err := filepath.Glob("out/*/" + report.PageName)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(pages).NotTo(BeEmpty())
			g.Expect(os.ReadFile(pages[0])).To(ContainSubstring(test.reason))
			link, err := filepath.Rel("out", pages[0])
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(os.ReadFile("out/" + report.IndexName)).To(And(ContainSubstring("INCONCLUSIVE"), ContainSubstring(`href="./`+link)))
		})
	}
}

func TestTheDiskFollowsTheServerUnlessTheFlagIsSet(t *testing.T) {
	if err := runner.CanRun(t.Context(), runner.HostNamespaces); err != nil {
		t.Skip(err)
	}
	for name, c := range map[string]struct {
		run, replay     []string
		inRun, inReplay bool
	}{
		"etcd":                {run: []string{"--server=./server"}, inRun: true, inReplay: true},
		"quoin":               {run: []string{"--server=./quoin"}},
		"both":                {run: []string{"--server=./quoin", "--server=./server"}, inRun: true, inReplay: true},
		"etcd, strict":        {run: []string{"--server=./server", "--one-journal=false"}},
		"quoin, one journal":  {run: []string{"--server=./quoin", "--one-journal"}, inRun: true, inReplay: true},
		"a replay's own flag": {run: []string{"--server=./quoin"}, replay: []string{"--one-journal"}, inReplay: true},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			outsideCheckout(t)
			g.Expect(os.WriteFile("quoin", []byte("#!/bin/sh\necho 'quoin Version: 0.7.0'\n"), 0o755)).To(Succeed())
			// With --race, the scenario is skipped once its plan is saved.
			out, _ := run(t, append([]string{"run", "power-cut-all", "--seed=7", "--race", "--out=run"}, c.run...)...)
			g.Expect(plan.Read("run/power-cut-all-7")).To(HaveField("OneJournal", c.inRun), out)
			out, _ = run(t, append([]string{"replay", "run/power-cut-all-7", "--server=./server", "--race", "--out=replay"}, c.replay...)...)
			g.Expect(plan.Read("replay/power-cut-all-7")).To(HaveField("OneJournal", c.inReplay), out)
		})
	}
}

func TestOnlyPassedRunsAreDiscarded(t *testing.T) {
	g, dir := NewWithT(t), t.TempDir()
	log := filepath.Join(dir, "member.log")
	g.Expect(os.WriteFile(log, nil, 0o600)).To(Succeed())
	var s settings
	g.Expect(s.discard(dir, report.Passed)).To(Succeed())
	s.discardPassed = true
	g.Expect(s.discard(dir, report.Failed)).To(Succeed())
	g.Expect(s.discard(dir, report.Inconclusive)).To(Succeed())
	g.Expect(log).To(BeARegularFile())
	g.Expect(s.discard(dir, report.Passed)).To(Succeed())
	g.Expect(os.ReadDir(dir)).To(ConsistOf(HaveField("Name()", report.PageName)))
}

func TestTheSimulatorNeedsTheCheckout(t *testing.T) {
	g := NewWithT(t)
	outsideCheckout(t)
	out, err := run(t, "sim")
	g.Expect(exitCode(err)).To(Equal(exitInconclusive))
	g.Expect(out).To(ContainSubstring("the simulator needs Go and a checkout"))
}

func TestVersion(t *testing.T) {
	NewWithT(t).Expect(run(t, "version")).To(MatchRegexp(`^quoin-lab version: \d\S+\nGit SHA: \w+\n`))
}
