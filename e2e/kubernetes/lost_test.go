//go:build linux

package kubernetes_test

import (
	"context"
	"encoding/json"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/client"
)

var _ = Describe("Lost volumes", func() {
	// The first pod is the one that bootstraps a new cluster, so it must not mistake its empty volume for one.
	It("one: the first pod rejoins under its old ID", func(ctx SpecContext) {
		r := newRelease(ctx)
		r.install(ctx)
		members, before := r.awaitMembers(ctx, 3), r.pods(ctx)
		volume := must(r.ns.VolumeDir(ctx, r.claimName(0)))
		r.moveLeader(ctx, members, 0)
		l := r.startLoad(ctx)

		r.deleteVolume(ctx, 0)

		expectSameMembers(members, r.awaitMembers(ctx, 3))
		Expect(r.ns.VolumeDir(ctx, r.claimName(0))).NotTo(Equal(volume))
		expectNotRestarted(before[1:], r.pods(ctx)[1:])
		expectAvailable(ctx, l)
		r.expectReplicated(ctx, l, 3)
	}, SpecTimeout(specTimeout))

	It("two, while all pods are stopped: no pod serves an empty store, and the documented recovery restores all data", func(ctx SpecContext) {
		const survivor = 2
		r := newRelease(ctx)
		r.install(ctx)
		r.awaitMembers(ctx, 3)
		l := r.startLoad(ctx)
		expectAvailable(ctx, l)
		r.expectReplicated(ctx, l, 3)

		survivorNode := r.pods(ctx)[survivor].Node
		r.scale(ctx, 0)
		r.kubectl(ctx, "delete", "persistentvolumeclaim", r.claimName(0), r.claimName(1))
		r.upgrade(ctx, "--set=replicaCount=3", "--wait=hookOnly")
		Eventually(ctx, func(g Gomega) {
			pods := r.pods(ctx)
			g.Expect(pods).To(HaveLen(3))
			for ordinal, p := range pods[:survivor] {
				if p.Node == survivorNode { // anti-affinity keeps the survivor from its local volume
					r.deleteVolume(ctx, ordinal)
				}
			}
			g.Expect(pods).To(HaveEach(HaveField("Phase", "Running")))
		}).Should(Succeed())

		By("checking that the empty pods wait")
		empty := []*client.Client{r.client(0), r.client(1)}
		Consistently(ctx, func(g Gomega) {
			g.Expect(r.pods(ctx)).To(HaveEach(And(HaveField("Ready", false), HaveField("Restarts", 0))))
			for _, c := range empty {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				_, err := c.Get(ctx, "any", client.WithSerializable())
				cancel()
				g.Expect(err).To(HaveOccurred(), "%s serves an empty store", c.Endpoints())
			}
		}).WithTimeout(45 * time.Second).Should(Succeed())

		r.kubectl(ctx, "exec", r.podName(survivor), "--", "quoinutl", "recover", "--data-dir", "/var/lib/quoin/data", "--pause", "--yes")

		r.awaitMembers(ctx, 3)
		r.expectReplicated(ctx, l, 3)
		expectAvailable(ctx, r.startLoad(ctx))
	}, SpecTimeout(specTimeout))
})

var _ = Describe("Without a quorum", func() {
	It("the probes mark a pod as not ready, but do not restart it", func(ctx SpecContext) {
		r := newRelease(ctx)
		r.install(ctx, "--set=config.max-shutdown-delay=0s")
		members := r.awaitMembers(ctx, 3)
		l := r.startLoad(ctx)
		window := r.restartWindow(ctx)
		expectRunningButNotReady := func() {
			GinkgoHelper()
			notReady := ConsistOf(And(HaveField("Phase", "Running"), HaveField("Ready", false), HaveField("Restarts", 0)))
			Eventually(ctx, r.pods).Should(notReady)
			Consistently(ctx, r.pods).WithTimeout(window).Should(notReady)
		}

		// kubectl scale does not change the membership.
		r.kubectl(ctx, "scale", "statefulset/"+r.name, "--replicas=1")
		expectRunningButNotReady()

		By("starting the pod while there is no quorum")
		r.kubectl(ctx, "delete", "pod", r.podName(0))
		expectRunningButNotReady()

		r.kubectl(ctx, "scale", "statefulset/"+r.name, "--replicas=3")
		expectSameMembers(members, r.awaitMembers(ctx, 3))
		expectIntact(ctx, l)
	}, SpecTimeout(specTimeout))
})

// restartWindow returns a time after which a liveness probe that always fails has restarted a member.
func (r *release) restartWindow(ctx context.Context) time.Duration {
	GinkgoHelper()
	var probe struct{ InitialDelaySeconds, PeriodSeconds, FailureThreshold int }
	text := r.kubectl(ctx, "get", "pod", r.podName(0), "--output=jsonpath={.spec.containers[0].livenessProbe}")
	Expect(json.Unmarshal([]byte(text), &probe)).To(Succeed())
	return time.Duration(probe.InitialDelaySeconds+probe.PeriodSeconds*(probe.FailureThreshold+2)) * time.Second
}
