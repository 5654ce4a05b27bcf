//go:build linux

package kubernetes_test

import (
	"context"
	"fmt"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
)

// injectorManifest takes the namespace and the proxy's image. It stands in for Istio: a proxy carries the connections to the peer port
// and exits 5 s after SIGTERM, and it is a native sidecar only if the pod's annotation requests that.
const injectorManifest = `
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: %[1]s}
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: >
        [JSONPatch{op: "add", path: "/spec/containers/0/env/-", value: {"name": "ETCD_LISTEN_PEER_URLS", "value": "http://0.0.0.0:12380"}},
         JSONPatch{op: "add", path: "/spec/containers/-", value: {"name": "istio-proxy", "image": %[2]q}},
         JSONPatch{op: "copy", from: "/spec/containers/0/securityContext", path: "/spec/containers/1/securityContext"},
         JSONPatch{op: "add", path: "/spec/containers/1/command", value: ["busybox", "sh", "-c",
           "trap 'busybox sleep 5; exit' TERM; busybox nc -ll -p 2380 -e busybox nc 127.0.0.1 12380 & wait"]}]
        + (object.metadata.?annotations["sidecar.istio.io/nativeSidecar"].orValue("") != "true" ? [] :
        [JSONPatch{op: "add", path: "/spec/containers/1/restartPolicy", value: "Always"},
         JSONPatch{op: "add", path: "/spec/initContainers", value: []},
         JSONPatch{op: "move", from: "/spec/containers/1", path: "/spec/initContainers/0"}])
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: %[1]s}
spec: {policyName: %[1]s}
`

var _ = It("Behind a mesh, a scale-down keeps the quorum, or is refused if the proxy would exit first", func(ctx SpecContext) {
	r := newRelease(ctx)
	r.injectProxies(ctx)
	r.install(ctx)
	r.awaitMembers(ctx, 3)
	r.expectRefused(ctx, "sidecar", "--set=replicaCount=1")

	r.upgrade(ctx, `--set-string=podAnnotations.sidecar\.istio\.io/nativeSidecar=true`)
	r.awaitImage(ctx, quoinImage, 3)
	r.kubectl(ctx, "rollout", "status", "statefulset/"+r.name, "--timeout=5m")
	Expect(r.kubectl(ctx, "get", "pod", r.podName(1), "--output=jsonpath={.spec.initContainers[*].name}")).To(Equal("istio-proxy"))
	l := r.startLoad(ctx)
	r.scale(ctx, 1)
	expectAvailable(ctx, l)
}, SpecTimeout(specTimeout))

// injectProxies returns once new pods of the namespace get a proxy.
func (r *release) injectProxies(ctx context.Context) {
	GinkgoHelper()
	r.apply(ctx, fmt.Sprintf(injectorManifest, r.ns.Name, cluster.BusyboxImage))
	DeferCleanup(func(ctx SpecContext) {
		r.kubectl(ctx, "delete", "mutatingadmissionpolicy,mutatingadmissionpolicybinding", r.ns.Name)
	})
	// Pod security rejects this pod, and names its containers.
	Eventually(ctx, func() error {
		_, err := r.ns.Kubectl(ctx, "run", "probe", "--image="+cluster.BusyboxImage, "--env=A=1", "--privileged", "--dry-run=server")
		return err
	}).WithTimeout(time.Minute).Should(MatchError(And(ContainSubstring("PodSecurity"), ContainSubstring("istio-proxy"))))
}
