// Package kubernetes tests the Helm chart and the drop-in image on a real five-node kubeadm cluster. Package stacked tests
// three control-plane nodes.
//
// The cluster runs in namespaces and cgroups of its own, pulls no image, and changes no setting of the machine. It needs Linux with
// cgroup v1, root, and the Debian packages that the suite names when it skips. The first run compiles Kubernetes, which takes about
// 20 CPU minutes.
//
//	QUOIN_KUBERNETES=1 go test ./e2e/kubernetes -timeout 2h -ginkgo.timeout 2h
//	QUOIN_KUBERNETES=1 go run github.com/onsi/ginkgo/v2/ginkgo -v -procs=4 ./e2e/kubernetes
//
// Most specs run a writer and a watcher, and report the longest time without a successful write. A failed spec prints the pods, events and
// container logs of its namespace.
//
// To keep the cluster for later runs, set QUOIN_KUBERNETES_KEEP to a directory that does not exist yet. Several runs can use it at the same
// time. To run a command against it, and to remove it:
//
//	nsenter --target $(cut -d' ' -f1 DIR/node1/init.pid) --net DIR/shared/bin/kubectl --kubeconfig DIR/shared/admin.conf get pods -A
//	kill $(cut -d' ' -f1 DIR/supervisor.pid)
package kubernetes
