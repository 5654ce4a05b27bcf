//go:build linux

package kubernetes_test

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
)

var _ = Describe("A rollout", func() {
	DescribeTable("together with a scale-down, applied without Helm, ends at the new size with all data", func(ctx SpecContext, from, to int) {
		r := newRelease(ctx)
		r.sync(ctx, quoinImage, from)
		before := r.awaitMembers(ctx, from)
		l := r.startLoad(ctx)

		r.sync(ctx, upgradeImage, to)

		before.memberIDs = before.memberIDs[:to]
		expectSameMembers(before, r.awaitImage(ctx, upgradeImage, to))
		if to >= 3 {
			expectAvailable(ctx, l)
		} else {
			expectIntact(ctx, l) // any restart interrupts so small a cluster
		}
		r.expectReplicated(ctx, l, to)
	},
		Entry("from 3 to 1", 3, 1, SpecTimeout(specTimeout)),
		Entry("from 5 to 2", 5, 2, SpecTimeout(specTimeout)),
		Entry("from 5 to 3", 5, 3, SpecTimeout(specTimeout)),
	)

	It("repairs a broken pod for which a terminating one waits, and Helm refuses a scale-down that could lose the quorum", func(ctx SpecContext) {
		r := newRelease(ctx)
		r.install(ctx)
		members, before := r.awaitMembers(ctx, 3), r.pods(ctx)
		l := r.startLoad(ctx)
		r.expectRefused(ctx, "in two upgrades", "--set=replicaCount=1", withImage(upgradeImage))

		// The container cannot start, because this image has no quoin.
		r.kubectl(ctx, "set", "image", "pod/"+r.podName(0), "quoin="+cluster.BusyboxImage)
		Eventually(ctx, r.pods).Should(ContainElement(HaveField("Ready", false)))
		r.expectRefused(ctx, "is not ready", "--set=replicaCount=1")

		// Before Kubernetes 1.37, a rollout starts with this pod even if a lower one is down.
		r.kubectl(ctx, "delete", "pod", r.podName(2), "--wait=false")
		By("waiting for longer than the default of --max-shutdown-delay")
		Consistently(ctx, r.pods).WithTimeout(170 * time.Second).Should(ContainElement(HaveField("UID", before[2].UID)))
		Expect(r.kubectl(ctx, "logs", r.podName(2))).To(ContainSubstring("another voting member is down"))

		r.upgrade(ctx, withImage(upgradeImage), "--wait=hookOnly")
		expectSameMembers(members, r.awaitImage(ctx, upgradeImage, 3))
		expectAvailable(ctx, l)

		r.upgrade(ctx, "--set=updateStrategy=OnDelete")
	}, SpecTimeout(specTimeout))
})
