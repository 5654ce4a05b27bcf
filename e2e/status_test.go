package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/e2e/cluster"
	launcher "quoin.dev/quoin/internal/launch"
)

// operatorShell runs command lines in a shell that has quoinctl in its PATH and exports some variables.
type operatorShell []string

func (env operatorShell) run(line string) (string, error) {
	GinkgoHelper()
	binary, err := cluster.Build(ctlProgram)
	Expect(err).NotTo(HaveOccurred())
	cmd := exec.CommandContext(within(time.Minute), "sh", "-c", line)
	cmd.Env = append([]string{"PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH")}, env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// awaitStatus returns the output of status once it has all the given texts, except those that start with "!", which it must lack.
// On a busy machine, one run may miss a member.
func (env operatorShell) awaitStatus(texts ...string) (out string) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		out, _ = env.run("quoinctl status")
		for _, text := range texts {
			if unwanted, negated := strings.CutPrefix(text, "!"); negated {
				g.Expect(out).NotTo(ContainSubstring(unwanted))
			} else {
				g.Expect(out).To(ContainSubstring(text))
			}
		}
	}, "60s", "100ms").Should(Succeed())
	return out
}

func shellFor(members ...*cluster.Member) operatorShell {
	return operatorShell{"ETCDCTL_ENDPOINTS=" + strings.Join(launcher.ClientURLs(members), ","), "ETCDCTL_COMMAND_TIMEOUT=1s"}
}

// withPeerTLS prepares three members that use TLS only between them, each with the certificate that issue returns.
func withPeerTLS(ca *certtest.Authority, issue func(name string) certtest.Leaf) *cluster.Cluster {
	c := prepare(cluster.Options{Members: 3, Flags: []string{"--bcrypt-cost=4"}})
	for _, m := range c.Members {
		leaf := issue(m.Name)
		m.PeerURL = strings.Replace(m.PeerURL, "http:", "https:", 1)
		m.Extra = []string{"--peer-cert-file=" + leaf.Cert, "--peer-key-file=" + leaf.Key, "--peer-trusted-ca-file=" + ca.CA(), "--peer-client-cert-auth"}
	}
	launcher.Bootstrap(c.Members...)
	return c
}

func launchMembers(members ...*cluster.Member) {
	GinkgoHelper()
	for _, m := range members {
		Expect(m.Launch()).To(Succeed())
	}
}

// requirePasswords enables authentication, and returns a shell that logs in as root.
func requirePasswords(c *cluster.Cluster) operatorShell {
	GinkgoHelper()
	out, err := shellFor(c.Members...).run("export ETCDCTL_COMMAND_TIMEOUT=30s; quoinctl user add root:long-enough && quoinctl auth enable")
	Expect(err).NotTo(HaveOccurred(), out)
	return append(shellFor(c.Members...), "ETCDCTL_USER=root:long-enough")
}

var _ = Describe("quoinctl status", func() {
	expired := certtest.Valid(time.Now().Add(-48*time.Hour), time.Now().Add(-time.Hour))

	It("names expired peer certificates, and the cluster recovers once they are replaced", func() {
		ca := certtest.New(GinkgoTB(), "ca")
		c := withPeerTLS(ca, func(name string) certtest.Leaf { return ca.Issue(name, expired) })
		launchMembers(c.Members...)
		shell := shellFor(c.Members...)
		shell.awaitStatus("m0, m1, m2 cannot connect to each other's peer ports", "certificate has expired", "Replace "+ca.Path("m1.crt"),
			"for a quorum\n  The peer certificate of m0 expired", "!Start the members", "!quoinutl recover")
		By("asking only one member")
		shellFor(c.Members[0]).awaitStatus("m0 cannot connect to the peer ports of m1, m2", "!quoinutl recover")
		for _, m := range c.Members {
			ca.Issue(m.Name)
		}
		shell.awaitStatus("healthy: 3 of 3")
	})

	It("names a peer certificate of another CA while the others have a quorum", Label("nightly"), func() {
		ca, other := certtest.New(GinkgoTB(), "ca"), certtest.New(GinkgoTB(), "other")
		c := withPeerTLS(ca, func(name string) certtest.Leaf {
			if name == "m2" {
				return other.Issue(name)
			}
			return ca.Issue(name)
		})
		launchMembers(c.Members...)
		shellFor(c.Members...).awaitStatus("at risk", "m0, m1 cannot connect to the peer port of m2", "unknown authority", "--peer-trusted-ca-file",
			"!member replace")
	})

	It("reports a lost quorum that prevents logging in", func() {
		c := start(cluster.Options{Members: 3, Flags: []string{"--bcrypt-cost=4"}})
		shell := requirePasswords(c)
		Expect(c.Members[2].Kill()).To(Succeed())
		shell.awaitStatus("at risk", "cannot connect to it either", "member replace m2`")
		Expect(c.Members[1].Kill()).To(Succeed())
		const verdict = "unavailable: no quorum; 1 of 3 members is reachable"
		out := shell.awaitStatus(verdict, "connection refused", "quoinutl recover")
		Expect(out).NotTo(ContainSubstring(c.Members[1].PeerURL[len("http://"):]), "peer addresses need a login")
		By("omitting the user")
		shellFor(c.Members[0]).awaitStatus(verdict)
		Eventually(func() string {
			out, _ := shell.run("ETCDCTL_DIAL_TIMEOUT=300ms quoinctl get a")
			return out
		}, "60s").Should(ContainSubstring("has no leader"))
	})

	It("names expired peer certificates that prevent logging in", Label("nightly"), func() {
		ca := certtest.New(GinkgoTB(), "ca")
		c := withPeerTLS(ca, func(name string) certtest.Leaf { return ca.Issue(name) })
		Expect(c.Start()).To(Succeed())
		shell := requirePasswords(c)
		for _, m := range c.Members {
			Expect(m.Kill()).To(Succeed())
			ca.Issue(m.Name, expired)
		}
		launchMembers(c.Members...)
		shell.awaitStatus("no leader; 3 of 3 members are running", "Replace "+ca.Path("m2.crt"), "each other's peer ports", "!quoinutl recover")
	})

	It("prints a promotion that works whatever is exported", func() {
		c := start(cluster.Options{Members: 2, Flags: []string{"--strict-reconfig-check=false"}})
		learner, err := c.Newcomer()
		Expect(err).NotTo(HaveOccurred())
		added, err := connect(c, c.Members[0]).MemberAddAsLearner(within(time.Minute), []string{learner.PeerURL})
		Expect(err).NotTo(HaveOccurred())
		learner.Joins(added.Members)
		launchMembers(learner)
		shell := append(shellFor(learner, c.Members[1]), "ETCDCTL_WRITE_OUT=table")
		Eventually(func(g Gomega) {
			out := shell.awaitStatus("degraded: 2 of 2", "member promote m2`")
			out, err := shell.run(regexp.MustCompile("`(.*)`").FindStringSubmatch(out)[1])
			g.Expect(err).NotTo(HaveOccurred(), out)
		}, "30s").Should(Succeed())
		shell.awaitStatus("healthy: 3 of 3")
	})
})
