package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"

	"quoin.dev/quoin/internal/kubetools"
)

const (
	kubernetesRow     = "kube-rss"
	kubernetesVersion = kubetools.KubernetesVersion
)

// prepareKubernetes sets o.apiServer if a scene needs it. If no API server is available, it drops those scenes and returns the reason.
func prepareKubernetes(ctx context.Context, o *options, scenes []scene) (_ []scene, skipped string) {
	needs := func(s scene) bool { return s.apiServer }
	if !slices.ContainsFunc(scenes, needs) {
		return scenes, ""
	}
	var err error
	if o.apiServer == "" {
		fmt.Fprintln(os.Stderr, "bench: building kube-apiserver", kubernetesVersion)
		o.apiServer, err = kubetools.APIServer(ctx)
	} else {
		o.apiServer, err = exec.LookPath(o.apiServer)
	}
	if err != nil {
		skipped = fmt.Sprintf("skipped the rows that need a Kubernetes API server (see -kube-apiserver): %v", err)
		fmt.Fprintln(os.Stderr, "bench:", skipped)
		return slices.DeleteFunc(scenes, needs), skipped
	}
	return scenes, ""
}
