package cgroup

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
)

func TestVersion2UsesTheNearestDelegatingAncestor(t *testing.T) {
	g := NewWithT(t)
	root := t.TempDir()
	const self = "0::/user/session\n"
	_, _, err := findParent(root, self)
	g.Expect(err).To(MatchError(ContainSubstring("not enabled")))

	for dir, controllers := range map[string]string{".": "memory", "user": "cpu memory pids\n", "user/session": ""} {
		g.Expect(os.MkdirAll(filepath.Join(root, dir), 0o755)).To(Succeed())
		g.Expect(os.WriteFile(filepath.Join(root, dir, "cgroup.subtree_control"), []byte(controllers), 0o644)).To(Succeed())
	}
	parent, v2, err := findParent(root, self)
	g.Expect(parent, err).To(Equal(filepath.Join(root, "user")))
	g.Expect(v2).To(BeTrue())
}

func TestTheKernelEnforcesTheLimits(t *testing.T) {
	g := NewWithT(t)
	group, err := New(16 << 20)
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() {
		g.Expect(group.Remove()).To(Succeed())
		g.Expect(group.dir).NotTo(BeADirectory())
	})
	run := func(argv ...string) ([]byte, error) {
		argv = group.Command(77, argv...)
		return exec.Command(argv[0], argv[1:]...).Output()
	}
	g.Expect(run("sh", "-c", "ulimit -n")).To(BeEquivalentTo("77\n"))
	g.Expect(group.Kills()).To(BeZero())

	_, err = run("dd", "if=/dev/zero", "of=/dev/null", "bs=64M", "count=1")
	g.Expect(err).To(MatchError("signal: killed"))
	g.Expect(group.Kills()).To(BeNumerically(">", 0))
}
