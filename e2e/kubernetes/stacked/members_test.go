//go:build linux

package stacked_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
	"quoin.dev/quoin/e2e/kubernetes/internal/manual"
	"quoin.dev/quoin/e2e/kubernetes/internal/nodes"
)

var requireHealthy = fmt.Sprint("quoinctl status --min-voters=", cluster.StackedCount)

// awaitHealthy waits until the store and all API servers are healthy.
func awaitHealthy(ctx context.Context) {
	GinkgoHelper()
	Eventually(ctx, manual.Run).WithArguments(kube.ControlPlane(), requireHealthy).Should(ContainSubstring("healthy"))
	for _, n := range kube.Nodes {
		Eventually(ctx, kube.Call).WithArguments(n, http.MethodGet, "/readyz", "").Should(BeEquivalentTo("ok"))
	}
}

// awaitImage waits until a node's member runs one of the images, and all is healthy.
func awaitImage(ctx context.Context, n *nodes.Node, images ...string) {
	GinkgoHelper()
	Eventually(ctx, kube.Namespace("kube-system").Pods).Should(ContainElement(And(
		HaveField("Name", "etcd-"+n.Name), HaveField("Ready", true), HaveField("Images", ConsistOf(BeElementOf(images))))))
	awaitHealthy(ctx)
	Expect(strings.Contains(string(memberMetrics(ctx, n)), "quoin_build_info")).To(Equal(images[0] != cluster.StackedEtcdImage))
}

// moveLeader makes a node's member the raft leader.
func moveLeader(ctx context.Context, n *nodes.Node) {
	GinkgoHelper()
	var statuses [1]struct {
		Status struct {
			Header struct {
				MemberID uint64 `json:"member_id"`
			}
		}
	}
	Expect(json.Unmarshal([]byte(must(manual.Run(ctx, n, "quoinctl endpoint status --write-out=json"))), &statuses)).To(Succeed())
	var endpoints []string
	for _, n := range kube.Nodes {
		endpoints = append(endpoints, "https://"+n.IP+":2379")
	}
	must(manual.Run(ctx, n, fmt.Sprintf("ETCDCTL_ENDPOINTS=%s quoinctl move-leader %x", strings.Join(endpoints, ","), statuses[0].Status.Header.MemberID)))
	Expect(memberMetrics(ctx, n).sum("etcd_server_is_leader")).To(BeEquivalentTo(1))
}

// configureImage names an image in the ClusterConfiguration, for the nodes that join.
func configureImage(ctx context.Context, image string) {
	GinkgoHelper()
	repository, tag, _ := strings.Cut(image, "/etcd:")
	const script = `export KUBECONFIG=/etc/kubernetes/admin.conf
kubectl -n kube-system get configmap kubeadm-config -o yaml | sed -E 's|^( +)imageTag: .*|\1imageRepository: %s\n\1imageTag: %s|' | kubectl replace -f -`
	must(manual.Run(ctx, kube.ControlPlane(), fmt.Sprintf(script, repository, tag)))
}
