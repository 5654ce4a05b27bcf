//go:build linux

package kubernetes_test

import (
	"slices"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
	"quoin.dev/quoin/e2e/kubernetes/internal/load"
)

var _ = Describe("The leader's node", disruptive, Serial, func() {
	var (
		r       *release
		members membership
		leader  cluster.Pod
		other   cluster.Pod
		l       *load.Load
	)

	BeforeEach(func(ctx SpecContext) {
		r = newRelease(ctx)
		r.install(ctx)
		members = r.awaitMembers(ctx, 3)
		pods := r.pods(ctx)
		ordinal := slices.IndexFunc(pods, func(p cluster.Pod) bool { return p.Node != kube.ControlPlane().Name })
		leader, other = pods[ordinal], pods[(ordinal+1)%len(pods)]
		r.moveLeader(ctx, members, ordinal)
		l = r.startLoad(ctx)
	})

	It("can be drained, and the disruption budget blocks a second drain", func(ctx SpecContext) {
		uncordon := func(ctx SpecContext) { r.kubectl(ctx, "uncordon", leader.Node, other.Node) }
		DeferCleanup(uncordon)
		// The pod's volume is local, so it cannot start on another node.
		r.kubectl(ctx, "drain", leader.Node, "--force", "--delete-emptydir-data", "--timeout=5m")
		Expect(r.pods(ctx)).NotTo(ContainElement(HaveField("UID", leader.UID)))

		_, err := r.ns.Kubectl(ctx, "drain", other.Node, "--force", "--delete-emptydir-data", "--timeout=10s")
		Expect(err).To(MatchError(ContainSubstring("disruption budget")))
		Expect(r.pods(ctx)).To(ContainElement(And(HaveField("UID", other.UID), HaveField("Ready", true))))

		uncordon(ctx)
		expectSameMembers(members, r.awaitMembers(ctx, 3))
		expectAvailable(ctx, l)
	}, SpecTimeout(specTimeout))

	It("can crash and reboot", func(ctx SpecContext) {
		node := kube.Node(leader.Node)
		reboot := func(ctx SpecContext) {
			Expect(node.Boot(ctx)).To(Succeed())
			Expect(kube.AwaitReady(ctx)).To(Succeed())
		}
		DeferCleanup(reboot)
		By("crashing " + node.Name)
		Expect(node.Crash(ctx)).To(Succeed())
		Eventually(ctx, kube.NodeReady).WithArguments(node).Should(BeFalse())

		By("rebooting " + node.Name)
		reboot(ctx)
		Eventually(ctx, r.pods).Should(ContainElement(And(HaveField("UID", leader.UID), HaveField("Restarts", BeNumerically(">", 0)))))
		expectSameMembers(members, r.awaitMembers(ctx, 3))
		expectAvailable(ctx, l)
		r.expectReplicated(ctx, l, 3)
	}, SpecTimeout(specTimeout))
})
