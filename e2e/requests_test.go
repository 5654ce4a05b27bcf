package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/client"
	"quoin.dev/quoin/e2e/cluster"
)

var _ = Describe("bad input", func() {
	itAlsoProxied("is refused by request, and the connection goes on", proxyNightly, func() {
		c := start(cluster.Options{Members: 1})
		cl := connect(c)
		ctx := within(time.Minute)
		for _, r := range []struct {
			op     client.Op
			wanted string
		}{
			{client.OpPut("big", strings.Repeat("x", 1_600_000)), "request is too large"},
			{client.OpPut("huge", strings.Repeat("x", 3_000_000)), "larger than max"},
			{client.OpPut("", "v"), "key is not provided"},
			{client.OpGet("k", client.WithRev(1_000_000)), "required revision is a future revision"},
			{client.OpPut("k", "v", client.WithLease(7)), "requested lease not found"},
			{client.OpPut("none", "", client.WithIgnoreValue()), "key not found"},
		} {
			_, err := cl.Do(ctx, r.op)
			Expect(err).To(MatchError(ContainSubstring(r.wanted)))
		}
		_, err := cl.Put(ctx, "k", strings.Repeat("x", 1_500_000))
		Expect(err).NotTo(HaveOccurred())
		Expect(c.Members[0].Log()).NotTo(ContainSubstring(`"level":"error"`))
	})

	DescribeTable("is refused by flag, with a reason", func(code int, wanted string, flags ...string) {
		quoin, err := cluster.Build("quoin.dev/server/cmd/quoin")
		Expect(err).NotTo(HaveOccurred())
		dir := filepath.Join(GinkgoT().TempDir(), "data")
		cmd := exec.Command(quoin, append([]string{"--data-dir=" + dir}, flags...)...)
		out, err := cmd.CombinedOutput()
		Expect(err).To(HaveOccurred())
		Expect(cmd.ProcessState.ExitCode()).To(Equal(code))
		Expect(string(out)).To(ContainSubstring(wanted))
		Expect(dir).NotTo(BeADirectory(), "nothing was written")
	},
		Entry("unknown", 2, "flag provided but not defined: -no-such-flag", "--no-such-flag"),
		Entry("not a number", 2, "invalid value", "--snapshot-count=many"),
		Entry("contradictory timing", 1, "should be at least as 5 times as", "--election-timeout=100"),
		Entry("listening without advertising", 1, "--advertise-client-urls is required", "--listen-client-urls=http://127.0.0.1:0"),
		Entry("a cluster without this member", 1, "initial-cluster", "--name=a", "--initial-cluster=b=http://127.0.0.1:1",
			"--initial-advertise-peer-urls=http://127.0.0.1:1"),
		Entry("certificates that never hold", 1, "self-signed-cert-validity", "--auto-tls", "--self-signed-cert-validity=0"),
	)
})
