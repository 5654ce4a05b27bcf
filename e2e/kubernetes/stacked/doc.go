// Package stacked tests quoin below the usual kubeadm layout: three control-plane nodes, each with an API server that uses only its local
// member.
//
// The suite needs what package kubernetes needs, and loop devices. It prints a table of what the API's clients saw in each phase, on etcd
// and on quoin:
//
//	QUOIN_KUBERNETES=1 go test ./e2e/kubernetes/stacked -v -timeout 1h -ginkgo.v
package stacked
