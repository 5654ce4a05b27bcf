package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/e2e/cluster"
)

var _ = Describe("quoinctl status before a restart", func() {
	// The empty line shows that no finding follows the verdict.
	const noFinding = "healthy: 3 of 3 voting members are up; the cluster tolerates 1 failure\n\n"
	const degraded = "degraded: 3 of 3 voting members are up"

	It("finds renewed peer certificates that would fail, until they are corrected", func() {
		const year = 365 * 24 * time.Hour
		ca := certtest.New(GinkgoTB(), "ca", certtest.Valid(time.Now().Add(-year), time.Now().Add(year)))
		c := withPeerTLS(ca, func(name string) certtest.Leaf { return ca.Issue(name) })
		for _, m := range c.Members {
			m.Extra = append(m.Extra, "--peer-cert-allowed-cn=m0,m1,m2")
		}
		Expect(c.Start()).To(Succeed())
		shell := shellFor(c.Members...)
		install := func(cert, key string) {
			for from, to := range map[string]string{cert: "m2.crt", key: "m2.key"} {
				content, err := os.ReadFile(from)
				Expect(err).NotTo(HaveOccurred())
				certtest.Replace(GinkgoTB(), ca.Path(to), content)
			}
		}
		const toM2 = "m0, m1 cannot open a new connection to m2"
		for _, mistake := range []struct {
			renew func() certtest.Leaf
			texts []string
		}{
			{func() certtest.Leaf { return ca.Issue("other") }, []string{toM2, `CN "other"`, "--peer-cert-allowed-cn"}},
			{func() certtest.Leaf { return ca.Issue("m2", certtest.Hosts("elsewhere")) }, []string{toM2, "SANs"}},
			{func() certtest.Leaf { return certtest.New(GinkgoTB(), "other").Issue("m2") }, []string{toM2, "unknown authority"}},
			{func() certtest.Leaf { return ca.Issue("m2", certtest.Usage(x509.ExtKeyUsageClientAuth)) }, []string{toM2, "serverAuth"}},
			{func() certtest.Leaf { return ca.Issue("m2", certtest.Usage(x509.ExtKeyUsageServerAuth)) },
				[]string{"m2 cannot open a new connection to m0", "clientAuth"}},
			{func() certtest.Leaf {
				return ca.Issue("m2", certtest.Valid(time.Now().Add(-year), time.Now().Add(time.Hour)))
			},
				[]string{ca.Path("m2.crt") + " expires on"}},
			{func() certtest.Leaf { return certtest.Leaf{Cert: ca.Path("m2.crt"), Key: ca.Path("m1.key")} },
				[]string{"m2 would not start again", "does not match"}},
		} {
			shell.awaitStatus(noFinding)
			leaf := mistake.renew()
			install(leaf.Cert, leaf.Key)
			shell.awaitStatus(append(mistake.texts, degraded)...)
			ca.Issue("m2")
		}
		shell.awaitStatus(noFinding)
	})

	It("finds listed URLs that do not work while the old connections last", func() {
		c := prepare(cluster.Options{Members: 3, Flags: patientFlags})
		m0, m2 := c.Members[0], c.Members[2]
		spare, err := c.Newcomer()
		Expect(err).NotTo(HaveOccurred())
		c.Members = c.Members[:3]
		m0.Extra = []string{"--advertise-client-urls=" + spare.ClientURL}
		Expect(c.Start()).To(Succeed())
		shell := shellFor(m0)
		shell.awaitStatus(degraded, "m0 responds at "+m0.ClientURL+", but not at its advertised client URL "+spare.ClientURL)
		for url, reason := range map[string]string{
			spare.PeerURL: "connection refused",
			strings.Replace(m0.PeerURL, "http://", "http://alias@", 1): "leads back",
		} {
			Eventually(func() error {
				_, err := shell.run("quoinctl member update m2 --peer-urls=" + url)
				return err
			}, "60s").Should(Succeed())
			shell.awaitStatus(degraded, "cannot open a new connection to "+m2.Name, reason, "member update m2")
		}
	})

	It("finds settings that differ, and shows only root those that others cannot read", func() {
		c := prepare(cluster.Options{Members: 3, Flags: []string{"--bcrypt-cost=4"}})
		c.Members[0].Extra = []string{"--auto-compaction-retention=1", "--memory-budget-bytes=500000000"}
		c.Members[1].Extra = []string{"--auto-compaction-retention=60m", "--quota-backend-bytes=2147483648"}
		c.Members[2].Extra = []string{"--quota-backend-bytes=64000000", "--election-timeout=2345", "--feature-gates=LeaseCheckpoint=true"}
		Expect(c.Start()).To(Succeed())
		root := requirePasswords(c)
		root.awaitStatus("healthy: 3 of 3", "m0, m1: 2147483648 (2.1 GB); m2: 64000000", "m0, m1: periodic 1h0m0s; m2: off", "m2: 2.345s",
			"LeaseCheckpoint differs")
		out, err := root.run("ETCDCTL_COMMAND_TIMEOUT=30s quoinctl user add bob:long-enough")
		Expect(err).NotTo(HaveOccurred(), out)
		append(shellFor(c.Members...), "ETCDCTL_USER=bob:long-enough").awaitStatus("m2: 64000000", "!periodic", "!2.345s")
	})

	It("finds a connected client that the CA rotation has left out", func() {
		old, next := certtest.New(GinkgoTB(), "old"), certtest.New(GinkgoTB(), "next")
		trusted := old.Path("trusted.crt")
		certtest.Bundle(GinkgoTB(), trusted, old, next)
		server, alice := next.Issue("member"), next.Issue("alice")
		c := start(cluster.Options{Members: 1, Secure: func() *tls.Config { return next.ClientConfig(alice) }, Flags: []string{
			"--cert-file=" + server.Cert, "--key-file=" + server.Key, "--trusted-ca-file=" + trusted,
			"--peer-cert-file=" + server.Cert, "--peer-key-file=" + server.Key, "--peer-trusted-ca-file=" + trusted,
		}})
		shell := append(shellFor(c.Members...), "ETCDCTL_CACERT="+next.CA(), "ETCDCTL_CERT="+alice.Cert, "ETCDCTL_KEY="+alice.Key)
		conn, err := tls.Dial("tcp", strings.TrimPrefix(c.Members[0].ClientURL, "https://"), next.ClientConfig(old.Issue("billing")))
		Expect(err).NotTo(HaveOccurred())
		defer conn.Close()
		_, err = conn.Write([]byte("GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n"))
		Expect(err).NotTo(HaveOccurred())
		Expect(conn.Read(make([]byte, 1))).To(Equal(1))
		shell.awaitStatus("healthy: 1 of 1")

		certtest.Bundle(GinkgoTB(), trusted, next)
		shell.awaitStatus("degraded: 1 of 1", "m0 has 1 client connection", "CN=billing at 127.", "issued by CN=old", "!alice")
		Expect(conn.Close()).To(Succeed())
		shell.awaitStatus("healthy: 1 of 1")
	})
})
