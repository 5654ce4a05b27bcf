package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/api/rpctypes"
	"quoin.dev/quoin/e2e/cluster"
)

// operator returns a function that runs quoinctl against some endpoints, with a state directory of its own, and expects success.
func operator(endpoints ...string) func(args ...string) string {
	state := GinkgoT().TempDir()
	return func(args ...string) string {
		GinkgoHelper()
		cmd := program(ctlProgram, append(args, "--endpoints="+strings.Join(endpoints, ","), "--command-timeout=10m")...)
		cmd.Env = append(cmd.Environ(), "XDG_STATE_HOME="+state)
		out, err := cmd.CombinedOutput()
		Expect(err).NotTo(HaveOccurred(), "quoinctl %s: %s", args, out)
		return string(out)
	}
}

// startAsPrinted starts a member with nothing but the settings in the output of `member replace`.
func startAsPrinted(m *cluster.Member, output string) {
	GinkgoHelper()
	m.Command = []string{}
	m.Env = slices.DeleteFunc(strings.Split(output, "\n"), func(line string) bool { return !strings.HasPrefix(line, "ETCD_") })
	Expect(m.Launch()).To(Succeed())
}

var _ = Describe("in an emergency, quoinctl", func() {
	It("reclaims space, collects a bundle and replaces a member while that is down", func() {
		c := start(cluster.Options{Members: 3, Flags: []string{
			"--quota-backend-bytes=8000000", "--auto-defrag=false", "--max-wals=7", "--discovery-password=hunter2",
		}})
		ctl, lost := operator(c.Endpoints()...), c.Members[0]
		Expect(lost.Kill()).To(Succeed())
		cl := connect(c, c.Members[1:]...)
		Eventually(func() error {
			_, err := cl.Put(within(time.Minute), "/big/confidential", strings.Repeat("classified", 50_000))
			return err
		}, "60s", "1ms").Should(MatchError(rpctypes.ErrNoSpace))

		Expect(ctl("reclaim")).To(And(ContainSubstring("/big/confidential"), ContainSubstring(lost.Name+" was skipped"), ContainSubstring("Done.")))
		Expect(cl.Put(within(time.Minute), "k", "v")).Error().NotTo(HaveOccurred())

		archive := filepath.Join(GinkgoT().TempDir(), "bundle.tar.gz")
		Expect(ctl("debug", "bundle", archive, "--cpu-profile=1s")).To(ContainSubstring(c.Members[1].Name + ": 10 files\n"))
		contents, err := exec.Command("tar", "-xzOf", archive).Output()
		Expect(err).NotTo(HaveOccurred())
		for text, want := range map[string]bool{"--max-wals=7": true, "etcd_server_has_leader": true, "hunter2": false, "confidential": false, "classified": false} {
			Expect(strings.Contains(string(contents), text)).To(Equal(want), text)
		}

		printed := ctl("member", "replace", lost.Name, "--no-wait")
		Expect(printed).To(And(ContainSubstring("\nETCD_MAX_WALS=7\n"), ContainSubstring("\nETCD_DATA_DIR="+lost.Dir+"\n")))
		Expect(os.RemoveAll(lost.Dir)).To(Succeed())
		startAsPrinted(lost, printed)
		Expect(ctl("member", "replace", lost.Name)).To(ContainSubstring("3 of 3 voting members are up"))
		Expect(ctl("member", "replace", lost.Name)).To(ContainSubstring("nothing to do"))
		Expect(ctl("move-leader", lost.Name)).To(HavePrefix("Leadership transferred"))
	})

	It("moves a sole member to another address through its old endpoint", Label("nightly"), func() {
		c := start(cluster.Options{Members: 1})
		old := c.Members[0]
		next, ctl := newcomer(c), operator(old.ClientURL)
		ctl("put", "k", "v")
		startAsPrinted(next, ctl("member", "replace", old.Name, "--peer-urls="+next.PeerURL, "--client-urls="+next.ClientURL, "--no-wait"))
		Expect(ctl("member", "replace", old.Name)).To(ContainSubstring("1 of 1 voting members are up"))
		Eventually(old.Ended(), "30s").Should(BeClosed())
		Expect(quoinctl(next, "get", "k")).To(Equal("k\nv\n"))
	})
})
