//go:build linux

package robustness_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/robustness/mutants"
	"quoin.dev/quoin/robustness/report"
	"quoin.dev/quoin/robustness/runner"
)

// TestStandalone runs quoin-lab as a user of the release does: in a directory that has only the binaries, and without Go.
func TestStandalone(t *testing.T) {
	ctx := t.Context()
	if err := runner.CanRun(ctx, runner.HostNamespaces); err != nil {
		t.Skip(err)
	}
	lab, err := build.Quoin(ctx, build.Spec{Package: "./robustness/cmd/quoin-lab"})
	NewWithT(t).Expect(err).NotTo(HaveOccurred())

	type test struct {
		name     string
		build    func() (string, error)
		server   string
		verdict  string
		exitCode int
	}
	tests := []test{
		{"quoin", func() (string, error) { return build.Quoin(ctx, build.Spec{}) }, "quoin", report.Passed, 0},
		{"etcd", func() (string, error) { return build.Etcd(ctx, "3.7.5") }, "etcd", report.Passed, 0},
	}
	if os.Getenv("QUOIN_LAB_MUTANTS") == "all" {
		tests = append(tests, test{"mutant", func() (string, error) { return buildMutant(t, "watch-drops-event") }, "quoin", report.Failed, 1})
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			g := NewWithT(t)
			server, err := test.build()
			if errors.Is(err, build.ErrPrebuilt) {
				t.Skip(err)
			}
			g.Expect(err).NotTo(HaveOccurred())
			dir := t.TempDir()
			for name, from := range map[string]string{"quoin-lab": lab, "server": server} {
				data, err := os.ReadFile(from)
				g.Expect(err).NotTo(HaveOccurred())
				g.Expect(os.WriteFile(filepath.Join(dir, name), data, 0o755)).To(Succeed())
			}

			cmd := exec.CommandContext(ctx, "./quoin-lab", "run", "kill-leader", "--server=./server", "--seed=1", "--duration=8s", "--out=out")
			cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, []string{"PATH=" + dir}, t.Output(), t.Output()
			err = cmd.Run()
			g.Expect(cmd.ProcessState.ExitCode()).To(Equal(test.exitCode), "%v", err)

			s, err := report.Read(filepath.Join(dir, "out", "kill-leader-1"))
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(s.Verdict).To(Equal(test.verdict))
			g.Expect(s.Faults).NotTo(BeEmpty())
			hash, err := build.Hash(server)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(s.Binaries).To(ConsistOf(And(HaveField("Name", test.server), HaveField("SHA256", HavePrefix(hash)))))
			for _, name := range []string{report.IndexName, report.JUnitName, "kill-leader-1/" + report.PageName} {
				g.Expect(os.ReadFile(filepath.Join(dir, "out", name))).To(ContainSubstring(hash), name)
			}
		})
	}
}

func buildMutant(t *testing.T, name string) (string, error) {
	t.Helper()
	m, err := mutants.Find(name)
	if err != nil {
		return "", err
	}
	overlay, err := m.Overlay(t.TempDir(), nil)
	if err != nil {
		return "", err
	}
	return build.Quoin(t.Context(), build.Spec{Overlay: overlay})
}
