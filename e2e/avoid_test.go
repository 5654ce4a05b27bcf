package e2e

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/quoin/e2e/cluster"
	"quoin.dev/quoin/internal/build"
)

// The client's own tests check the 2 s in virtual time. Here it only has to beat the keepalive timeout.
const beforeKeepalive = 25 * time.Second

var _ = Describe("a member that hangs", func() {
	itAlsoProxied("is avoided by reads, writes and watches", Label(proxyLabel), func() {
		c := start(cluster.Options{Members: 3})
		cl, leader := connect(c), leaderOf(within(time.Minute), c)
		paused := c.Members[slices.IndexFunc(c.Members, func(m *cluster.Member) bool { return m != leader })]
		var watches []client.WatchChan
		for _, end := range []string{"l", "m", "n", "o", "p", "q"} { // distinct ranges, which a proxy does not coalesce
			watches = append(watches, connect(c).Watch(within(time.Minute), "k", client.WithRange(end)))
		}
		Expect(paused.Pause()).To(Succeed())

		ctx := within(beforeKeepalive)
		for range 6 { // one of them goes to the paused member, and must move
			Expect(cl.Get(ctx, "k")).Error().NotTo(HaveOccurred())
		}
		Eventually(ctx, func(g Gomega) {
			for range 12 {
				attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
				defer cancel()
				g.Expect(cl.Put(attempt, "k", "v")).Error().NotTo(HaveOccurred())
			}
		}).Should(Succeed())
		for _, events := range watches {
			Eventually(ctx, events).Should(Receive(HaveField("Events", Not(BeEmpty()))))
		}
	})

	itAlsoProxied("fails the quorum health check, which needs no credentials", proxyNightly, func() {
		c := start(cluster.Options{Members: 2})
		cl, ctx := connect(c, c.Members[0]), within(time.Minute)
		Expect(cl.UserAdd(ctx, "root", "secret")).Error().NotTo(HaveOccurred())
		Expect(cl.UserGrantRole(ctx, "root", "root")).Error().NotTo(HaveOccurred())
		Expect(cl.AuthEnable(ctx)).Error().NotTo(HaveOccurred())
		health, quorum := healthpb.NewHealthClient(cl.ActiveConnection()), &healthpb.HealthCheckRequest{Service: rpctypes.QuorumHealthService}
		Expect(health.Check(ctx, quorum)).To(HaveField("Status", healthpb.HealthCheckResponse_SERVING))

		Expect(c.Members[1].Pause()).To(Succeed())
		Eventually(ctx, func() codes.Code {
			_, err := health.Check(within(500*time.Millisecond), quorum)
			return status.Code(err)
		}).Should(BeElementOf(codes.DeadlineExceeded, codes.Unavailable))
	})
})

var _ = DescribeTable("a proxy that gets SIGTERM while its packages are initialized exits with 0", func(command string) {
	binary, err := cluster.Build(build.Proxy)
	Expect(err).NotTo(HaveOccurred())
	cmd := exec.CommandContext(within(time.Minute), binary, command, "start", "--listen-addr=127.0.0.1:0", "--endpoints="+prepare(cluster.Options{Members: 1}).Endpoints()[0])
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := cmd.StderrPipe()
	Expect(err).NotTo(HaveOccurred())
	Expect(cmd.Start()).To(Succeed())
	for lines := bufio.NewScanner(trace); lines.Scan() && !strings.HasPrefix(lines.Text(), "init net "); {
	}
	Expect(cmd.Process.Signal(syscall.SIGTERM)).To(Succeed())
	_, _ = io.Copy(io.Discard, trace)
	Expect(cmd.Wait()).To(Succeed())
}, Entry(nil, "gateway"), Entry(nil, "grpc-proxy"), Entry(nil, "v2"))
