// Command etcdload sends the loads of tools/bench through etcd's published Go client. It speaks the protocol of package worker, and
// tools/bench runs it.
//
//	etcdload requests     a closed loop, described by a load.Spec
//	etcdload kubernetes   the Kubernetes workload, described by a kubeload.Spec
//	etcdload fault        requests, watches and leases during a fault, described by a faultload.Spec
package main

import (
	"fmt"
	"os"

	"quoin.dev/quoin/tools/bench/worker"
)

func main() {
	if len(os.Args) == 2 {
		switch os.Args[1] {
		case "requests":
			os.Exit(worker.Serve(os.Stdin, os.Stdout, runRequests))
		case "kubernetes":
			os.Exit(worker.Serve(os.Stdin, os.Stdout, runKubernetes))
		case "fault":
			os.Exit(worker.Serve(os.Stdin, os.Stdout, runFault))
		}
	}
	fmt.Fprintln(os.Stderr, "usage: etcdload requests|kubernetes|fault, with a spec on standard input")
	os.Exit(2)
}
