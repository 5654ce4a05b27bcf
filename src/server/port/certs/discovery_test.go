package certs

import (
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/tlsfiles/certtest"

	"quoin.dev/server/config"
)

// What etcd 3.7.3 wants of the members that it finds by --discovery-srv.
func TestCertificatesOfDiscoveredMembers(t *testing.T) {
	if runtime.GOOS == "windows" || runtime.GOOS == "darwin" {
		t.Skip("the authorities of the system can not be replaced for a test here")
	}
	w := NewWithT(t)
	// A process reads the authorities of the system once, so the test has one of its own.
	const own = "QUOIN_TEST_SYSTEM_AUTHORITIES"
	if os.Getenv(own) == "" {
		program, err := os.Executable()
		w.Expect(err).NotTo(HaveOccurred())
		test := exec.CommandContext(t.Context(), program, "-test.run=^"+t.Name()+"$")
		test.Env = append(os.Environ(), own+"=1")
		out, err := test.CombinedOutput()
		w.Expect(err).NotTo(HaveOccurred(), string(out))
		return
	}
	ca := certtest.New(t, "ca")
	t.Setenv("SSL_CERT_FILE", ca.CA())
	t.Setenv("SSL_CERT_DIR", t.TempDir())
	hostOnly := ca.Issue("host")
	both := ca.Issue("both", certtest.Hosts("127.0.0.1", "quoin.test"))
	dialer := func(f config.TLSFiles, dir string) (*Certs, int) {
		t.Helper()
		cfg := config.Default()
		cfg.DataDir, cfg.Discovery.SRV, cfg.Security.PeerTLS = dir, "quoin.test", f
		logger, logs := watched()
		c, err := Open(cfg, logger)
		w.Expect(err).NotTo(HaveOccurred())
		return c, logs.FilterMessageSnippet("peers will reject this member's certificate").Len()
	}
	refusal := func(server certtest.Leaf, c *Certs) string {
		t.Helper()
		_, refusal := call(t, open(t, config.Security{PeerTLS: of(server, nil)}).Peer(), c.Dialer())
		return refusal
	}
	founding, warnings := dialer(of(both, nil), t.TempDir())
	w.Expect(warnings).To(BeZero())
	w.Expect(refusal(both, founding)).To(BeEmpty())
	w.Expect(refusal(hostOnly, founding)).To(ContainSubstring("not quoin.test"))
	w.Expect(refusal(ca.Issue("below", certtest.Hosts("127.0.0.1", "*.quoin.test")), founding)).To(ContainSubstring("not quoin.test"))

	_, warnings = dialer(of(hostOnly, nil), t.TempDir())
	w.Expect(warnings).To(Equal(1))
	strangers := of(both, nil)
	strangers.ClientCertAuth = true
	for _, allowed := range [][]string{nil, {"quoin.test"}} {
		strangers.AllowedHostnames = allowed
		cfg := config.Default()
		cfg.DataDir, cfg.Security.PeerTLS = t.TempDir(), strangers
		logger, logs := watched()
		_, err := Open(cfg, logger)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(logs.FilterMessageSnippet("can connect as a peer").Len() == 1).To(Equal(allowed == nil))
	}

	withoutOne, _ := dialer(config.TLSFiles{}, t.TempDir())
	w.Expect(refusal(hostOnly, withoutOne)).To(ContainSubstring("not quoin.test"))

	private, warnings := dialer(of(hostOnly, ca), t.TempDir())
	w.Expect(warnings).To(BeZero())
	w.Expect(refusal(hostOnly, private)).To(BeEmpty(), "an authority of the cluster vouches for hosts")

	// The domain is looked for in what callers show, too.
	strangers.AllowedHostnames = nil
	forClients := ca.Issue("forclients", certtest.Usage(x509.ExtKeyUsageClientAuth))
	called := func(by certtest.Leaf, f config.TLSFiles, dir string) string {
		t.Helper()
		port, _ := dialer(f, dir)
		_, refusal := call(t, port.Peer(), open(t, config.Security{PeerTLS: of(by, ca)}).Dialer())
		return refusal
	}
	w.Expect(called(both, strangers, t.TempDir())).To(BeEmpty())
	w.Expect(called(forClients, strangers, t.TempDir())).To(BeEmpty(), "nobody serves with it")
	w.Expect(called(hostOnly, strangers, t.TempDir())).To(ContainSubstring("must be valid for the discovery domain"))
	w.Expect(called(hostOnly, of(hostOnly, ca), t.TempDir())).To(BeEmpty())

	dir := t.TempDir()
	w.Expect(os.MkdirAll(filepath.Join(dir, "member", "wal"), 0o700)).To(Succeed())
	w.Expect(os.WriteFile(filepath.Join(dir, "member", "wal", "0000000000000000-0000000000000000.wal"), nil, 0o600)).To(Succeed())
	running, _ := dialer(of(both, nil), dir)
	w.Expect(refusal(hostOnly, running)).To(BeEmpty(), "a member with a log knows the others")
	w.Expect(called(hostOnly, strangers, dir)).To(BeEmpty())
}
