//go:build linux

package stacked_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
	"quoin.dev/quoin/e2e/kubernetes/internal/manual"
	"quoin.dev/quoin/e2e/kubernetes/internal/nodes"
)

// fault befalls the disk of the node whose controller manager is active.
type fault struct {
	name     string
	leader   bool // whether that node's member is the raft leader
	inject   func(*disks, context.Context, *nodes.Node, time.Duration)
	duration time.Duration
}

var faults = []fault{
	{"the leader's disk is slow", true, (*disks).slow, 30 * time.Second},
	{"a follower's disk is frozen", false, (*disks).freeze, 30 * time.Second},
	// After 80 s, kubeadm's liveness probes restart a member or an API server that fails them.
	{"the leader's disk is frozen", true, (*disks).freeze, 100 * time.Second},
}

func (f fault) run(ctx context.Context, o *observer, server string) outcome {
	GinkgoHelper()
	holder, _, _ := strings.Cut(leaseHolders(ctx)[controllerManager], "_")
	victim := kube.Node(holder)
	leader := victim
	if !f.leader {
		leader = except(victim)[0]
	}
	moveLeader(ctx, leader)
	return o.phase(ctx, server+": "+f.name, kube.Nodes, func() {
		f.inject(dataDisks, ctx, victim, f.duration)
		awaitHealthy(ctx)
	})
}

// handoverFailures allows for the requests that an etcd member loses when the leader changes.
const handoverFailures = 5

// except returns the other nodes. A node's own API server is unavailable while the kubelet replaces its member, with either server.
func except(n *nodes.Node) []*nodes.Node {
	return slices.DeleteFunc(slices.Clone(kube.Nodes), func(other *nodes.Node) bool { return other == n })
}

var _ = Describe("Three stacked control-plane nodes under a rollout", Ordered, ContinueOnFailure, func() {
	var o *observer
	BeforeAll(func(ctx SpecContext) {
		awaitHealthy(ctx)
		o = newObserver(ctx)
	})
	AfterEach(func(ctx SpecContext) {
		if CurrentSpecReport().Failed() {
			AddReportEntry("nodes", kube.NodeLogs(), ReportEntryVisibilityFailureOrVerbose)
			return
		}
		o.clients.expectIntact(ctx)
	})

	// This spec shows that the faults take effect, and that the observer notices what they cause.
	It("fail requests and lose leases when a disk of etcd is frozen", func(ctx SpecContext) {
		failures, lostLeases := 0, 0
		for _, f := range faults {
			out := f.run(ctx, o, "etcd")
			failures, lostLeases = failures+len(out.failures), lostLeases+out.lostLeases
		}
		Expect(failures).To(BeNumerically(">", 0))
		Expect(lostLeases).To(BeNumerically(">", 0))
	})

	It("migrate to quoin one at a time", func(ctx SpecContext) {
		must(manual.Run(ctx, kube.ControlPlane(), must(manual.Blocks(manual.BackUp))...))
		commands := strings.Replace(strings.Join(must(manual.Blocks(manual.Replace)), ""), "quoinctl status --min-voters=1", requireHealthy, 1)
		for _, n := range kube.Nodes {
			out := o.phase(ctx, n.Name+" migrates to quoin", except(n), func() {
				must(manual.Run(ctx, n, commands))
				awaitImage(ctx, n, quoinImages...)
			})
			Expect(len(out.failures)).To(BeNumerically("<=", handoverFailures))
		}
	})

	for _, f := range faults {
		It("fail no request and lose no lease while "+f.name, func(ctx SpecContext) {
			out := f.run(ctx, o, "quoin")
			Expect(out.failures).To(BeEmpty())
			Expect(out.serverErrors).To(BeZero())
			Expect(out.restarts).To(BeZero())
			Expect(out.lostLeases).To(BeZero())
			Expect(out.rollouts).To(BeNumerically(">", 0))
		})
	}

	It("replace a node with one that starts on quoin", func(ctx SpecContext) {
		old, spare := kube.Nodes[cluster.StackedCount-1], kube.Spare
		must(manual.Run(ctx, spare, must(manual.Blocks(manual.Replace))[0]))
		configureImage(ctx, quoinImages[0])
		moveLeader(ctx, old)
		out := o.phase(ctx, "the leader's node is replaced", except(old), func() {
			Expect(kube.ReplaceLast(ctx)).To(Succeed())
			awaitImage(ctx, spare, quoinImages...)
		})
		Expect(out.failures).To(BeEmpty())
	})

	It("roll back to etcd one at a time", func(ctx SpecContext) {
		for _, n := range kube.Nodes {
			out := o.phase(ctx, n.Name+" rolls back to etcd", except(n), func() {
				// The new node has no saved manifest.
				const edit = "sed 's|image: .*|image: %s|' /etc/kubernetes/manifests/etcd.yaml >/root/etcd.yaml"
				must(manual.Run(ctx, n, "test -e /root/etcd.yaml || "+fmt.Sprintf(edit, cluster.StackedEtcdImage), must(manual.Blocks(manual.RollBack))[1]))
				awaitImage(ctx, n, cluster.StackedEtcdImage)
			})
			Expect(len(out.failures)).To(BeNumerically("<=", handoverFailures))
		}
		must(manual.Run(ctx, kube.ControlPlane(), requireHealthy+" --force-hash"))
		Eventually(ctx, o.rollouts.Load).Should(BeNumerically(">", o.rollouts.Load()+1))
	})
})
