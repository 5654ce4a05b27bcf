// Package kubeload sends the requests of a Kubernetes cluster with N nodes at a fixed arrival rate, and checks that the store keeps up.
//
// Three API servers share the writes, and each watches every resource:
//
//	node leases  N/10 guarded updates a second, of 0.5 KB
//	pods         N/200 a second, each written five times (10 KB) and deleted
//	events       one for each write of a pod, of 0.7 KB, attached to a shared lease
//
// The load is an open loop. Every write has an intended start that does not depend on earlier responses, and its latency and the lag of
// its events count from there. A trial runs through these phases, shown with the parts of Spec.Duration:
//
//	seed ─▶ warmup ─▶ 1/4 relist ─▶ 1/2 compaction ─▶ 3/4 failover (not measured) ─▶ the last quarter ─▶ drain and verify
//
// The package does not depend on a client. The caller supplies one as a Store.
package kubeload
