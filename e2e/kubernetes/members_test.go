//go:build linux

package kubernetes_test

import (
	"context"
	"fmt"
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"quoin.dev/client"
	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
)

const requestTimeout = 5 * time.Second

// endpoint returns the address of a pod's client port.
func (r *release) endpoint(ordinal int) string {
	return fmt.Sprintf("%s.%s-headless.%s.svc.cluster.local:2379", r.podName(ordinal), r.name, r.ns.Name)
}

// dial returns a client that connects from within the Kubernetes cluster.
func dial(config client.Config) (*client.Client, error) {
	config.DialTimeout, config.Logger = requestTimeout, zap.NewNop()
	config.DialOptions = []grpc.DialOption{grpc.WithContextDialer(kube.Dial)}
	return client.New(config)
}

func (r *release) connect(ordinals ...int) (*client.Client, error) {
	config := client.Config{TLS: r.tls, Username: r.user, Password: r.password}
	for ordinal := range cluster.NodeCount {
		if len(ordinals) == 0 || slices.Contains(ordinals, ordinal) {
			config.Endpoints = append(config.Endpoints, r.endpoint(ordinal))
		}
	}
	return dial(config)
}

// client returns a client of some pods, or of all that a spec may create. It is closed after the spec.
func (r *release) client(ordinals ...int) *client.Client {
	GinkgoHelper()
	c := must(r.connect(ordinals...))
	DeferCleanup(func() { _ = c.Close() })
	return c
}

// membership is the identity of a cluster.
type membership struct {
	clusterID uint64
	memberIDs []uint64 // by ordinal
	leader    int      // an ordinal
}

// scale changes the number of members the way a user does.
func (r *release) scale(ctx context.Context, count int) membership {
	GinkgoHelper()
	r.upgrade(ctx, fmt.Sprint("--set=replicaCount=", count))
	return r.awaitMembers(ctx, count)
}

// awaitMembers waits until there are exactly count pods, and they are ready and are the voting members of one cluster.
func (r *release) awaitMembers(ctx context.Context, count int) (m membership) {
	GinkgoHelper()
	By(fmt.Sprintf("waiting for %d members", count))
	Eventually(ctx, func(g Gomega) {
		pods := r.pods(ctx)
		g.Expect(pods).To(HaveLen(count))
		m = membership{}
		for ordinal, pod := range pods {
			g.Expect(pod.Ready).To(BeTrue(), "%s is not ready", pod.Name)
			status, list := r.inspect(ctx, g, ordinal)
			if ordinal == 0 {
				m.clusterID = status.Header.ClusterId
			}
			g.Expect(status.Header.ClusterId).To(Equal(m.clusterID), "the cluster ID of %s", pod.Name)
			g.Expect(list.Members).To(And(HaveLen(count), HaveEach(HaveField("IsLearner", false))), "the members that %s knows", pod.Name)
			m.memberIDs = append(m.memberIDs, status.Header.MemberId)
			if status.Leader == status.Header.MemberId {
				m.leader = ordinal
			}
		}
	}).Should(Succeed())
	return m
}

func (r *release) inspect(ctx context.Context, g Gomega, ordinal int) (*client.StatusResponse, *client.MemberListResponse) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	c, err := r.connect(ordinal)
	g.Expect(err).NotTo(HaveOccurred())
	defer c.Close()
	status, err := c.Status(ctx, r.endpoint(ordinal))
	g.Expect(err).NotTo(HaveOccurred())
	list, err := c.MemberList(ctx)
	g.Expect(err).NotTo(HaveOccurred())
	return status, list
}

// moveLeader makes a pod the leader, so that a disruption of that pod is the worst case.
func (r *release) moveLeader(ctx context.Context, m membership, ordinal int) {
	GinkgoHelper()
	ctx, cancel := context.WithTimeout(ctx, 3*requestTimeout)
	defer cancel()
	if m.leader != ordinal {
		must(r.client(m.leader).MoveLeader(ctx, m.memberIDs[ordinal]))
	}
}

// expectSameMembers fails if the cluster or a member has a new ID.
func expectSameMembers(before, after membership) {
	GinkgoHelper()
	Expect(after.clusterID).To(Equal(before.clusterID), "the cluster ID")
	Expect(after.memberIDs).To(Equal(before.memberIDs), "the member IDs")
}

// expectNotRestarted fails if a pod that is in both lists was replaced, or if its container was restarted.
func expectNotRestarted(before, after []cluster.Pod) {
	GinkgoHelper()
	for i := range min(len(before), len(after)) {
		Expect(after[i].UID).To(Equal(before[i].UID), "%s was replaced", before[i].Name)
		Expect(after[i].Restarts).To(BeZero(), "%s was restarted", before[i].Name)
	}
}
