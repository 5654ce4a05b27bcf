//go:build linux

package kubernetes_test

import (
	"fmt"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
)

var _ = Describe("The chart", func() {
	It("installs one cluster that other namespaces can use", func(ctx SpecContext) {
		r := newRelease(ctx)
		_, err := r.ns.Kubectl(ctx, "run", "unrestricted", "--image="+cluster.BusyboxImage, "--dry-run=server")
		Expect(err).To(MatchError(ContainSubstring(`violates PodSecurity "restricted`)))

		r.install(ctx)
		r.awaitMembers(ctx, 3)
		l := r.startLoad(ctx)
		nodes := map[string]bool{}
		for _, pod := range r.pods(ctx) {
			nodes[pod.Node] = true
			Expect(pod.Restarts).To(BeZero(), "%s was restarted", pod.Name)
		}
		Expect(nodes).To(HaveLen(3), "each member has its own node")
		Expect(r.helm(ctx, "test", r.name)).To(MatchRegexp(`Phase:\s+Succeeded`))

		By("reaching the Service, and then each advertised URL, from another namespace")
		service := fmt.Sprintf("--endpoints=%s.%s:2379", r.name, r.ns.Name)
		health := newRelease(ctx).runPod(ctx, quoinImage, "quoinctl", service, "endpoint", "health", "--cluster")
		Expect(strings.Count(health, "is healthy")).To(Equal(3), health)
		expectAvailable(ctx, l)
	}, SpecTimeout(specTimeout))

	It("stays available during a rolling upgrade", func(ctx SpecContext) {
		r := newRelease(ctx)
		r.install(ctx)
		members, before := r.awaitMembers(ctx, 3), r.pods(ctx)
		l := r.startLoad(ctx)

		_, tag, _ := strings.Cut(upgradeImage, ":")
		r.upgrade(ctx, "--set=image.tag="+tag)
		r.kubectl(ctx, "rollout", "status", "statefulset/"+r.name, "--timeout=5m")

		expectSameMembers(members, r.awaitMembers(ctx, 3))
		for i, pod := range r.pods(ctx) {
			Expect(pod.UID).NotTo(Equal(before[i].UID), "%s was not replaced", pod.Name)
			Expect(pod.Images).To(ConsistOf(upgradeImage))
		}
		expectAvailable(ctx, l)
	}, SpecTimeout(specTimeout))
})
