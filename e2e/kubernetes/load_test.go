//go:build linux

package kubernetes_test

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/client"
	"quoin.dev/quoin/e2e/kubernetes/internal/load"
)

// maxWriteGap is the longest time without a successful write that is acceptable while a quorum is up.
const maxWriteGap = 2 * time.Second

// startLoad starts a writer and a watcher on all pods of the release.
func (r *release) startLoad(ctx context.Context) *load.Load {
	GinkgoHelper()
	return startLoad(ctx, r.client())
}

// startLoad returns once there is some data to lose.
func startLoad(ctx context.Context, c *client.Client) *load.Load {
	GinkgoHelper()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	l := must(load.Start(ctx, c))
	DeferCleanup(l.Close)
	Expect(l.AwaitWrites(ctx, 20)).To(Succeed())
	return l
}

// expectIntact stops the load, and fails if an acknowledged write is lost or the watcher has missed one.
func expectIntact(ctx context.Context, l *load.Load) load.Report {
	GinkgoHelper()
	report, err := l.Stop(ctx)
	AddReportEntry("load", report.String())
	Expect(err).NotTo(HaveOccurred())
	return report
}

// expectAvailable is expectIntact for a spec in which a quorum was always up.
func expectAvailable(ctx context.Context, l *load.Load) {
	GinkgoHelper()
	report := expectIntact(ctx, l)
	Expect(report.LongestGap).To(BeNumerically("<=", maxWriteGap), "%s", report)
}

// expectReplicated fails unless each of the first count pods serves every acknowledged write of a stopped load.
func (r *release) expectReplicated(ctx context.Context, l *load.Load, count int) {
	GinkgoHelper()
	for ordinal := range count {
		Expect(l.Verify(ctx, r.client(ordinal))).To(Succeed(), r.podName(ordinal))
	}
}
