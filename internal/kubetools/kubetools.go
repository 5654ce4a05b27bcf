// Package kubetools builds Kubernetes, CoreDNS and Helm from their Go modules, for tests and benchmarks.
//
// It builds in a module of its own, so that the repository does not depend on them. The binaries are static and stay in the cache until
// their recipe changes. All of them use the same dependency versions and compiler flags, so each package is compiled once.
package kubetools

import "context"

// The versions that are built.
const (
	KubernetesVersion = "v1.37.2"
	CoreDNSVersion    = "v1.14.2"
	HelmVersion       = "v4.2.4"
)

// Components are the names under which the binary that Kubernetes returns can be started.
var Components = []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet", "kubeadm"}

// Kubernetes returns the path of one binary for all Components. It selects a component by the name that it is started with.
// The first build takes about 10 CPU minutes.
func Kubernetes(ctx context.Context) (string, error) {
	return program{pkg: modulePath + "/kubernetes", source: kubernetesMain}.binary(ctx)
}

// APIServer returns the path of kube-apiserver alone, which builds faster than Kubernetes.
func APIServer(ctx context.Context) (string, error) {
	return program{pkg: kubernetesModule + "/cmd/kube-apiserver"}.binary(ctx)
}

// Kubectl returns the path of kubectl. It is separate from Kubernetes, which would initialize every component on each call.
func Kubectl(ctx context.Context) (string, error) {
	return program{pkg: kubernetesModule + "/cmd/kubectl"}.binary(ctx)
}

// CoreDNS returns the path of CoreDNS with the plugins errors, health, kubernetes, ready and template.
func CoreDNS(ctx context.Context) (string, error) {
	return program{pkg: modulePath + "/coredns", source: coreDNSMain}.binary(ctx)
}

// Helm returns the path of helm.
func Helm(ctx context.Context) (string, error) {
	return program{pkg: helmModule + "/cmd/helm"}.binary(ctx)
}
