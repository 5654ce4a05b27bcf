//go:build linux

package stacked_test

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
)

const (
	deployments = "/apis/apps/v1/namespaces/default/deployments"
	replicas    = 3
)

// deployment takes the number of replicas, a value that distinguishes the versions, and the image.
const deployment = `
metadata: {name: web}
spec:
  replicas: %d
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web, version: "%d"}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: %q}]
`

// startRollouts replaces the pods of a deployment again and again, through the load balancer. It returns the count of finished rollouts.
func startRollouts(ctx context.Context) *atomic.Int64 {
	GinkgoHelper()
	finished := new(atomic.Int64)
	manifest := func(version int64) string { return fmt.Sprintf(deployment, replicas, version, cluster.BusyboxImage) }
	must(kube.Call(ctx, nil, http.MethodPost, deployments, manifest(0)))
	step := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		var web struct {
			Metadata struct{ Generation int64 }
			Status   struct{ ObservedGeneration, Replicas, UpdatedReplicas, AvailableReplicas int64 }
		}
		if err := getJSON(ctx, nil, deployments+"/web", &web); err != nil {
			return err
		}
		s := web.Status
		replaced := s.Replicas == replicas && s.UpdatedReplicas == replicas && s.AvailableReplicas == replicas
		if s.ObservedGeneration != web.Metadata.Generation || !replaced {
			return nil
		}
		if _, err := kube.Call(ctx, nil, http.MethodPut, deployments+"/web", manifest(web.Metadata.Generation)); err != nil {
			return err
		}
		finished.Add(1)
		return nil
	}

	background, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() {
		for ; background.Err() == nil; wait(background, time.Second) {
			if err := step(background); err != nil {
				GinkgoWriter.Println("rollout:", err)
			}
		}
	})
	DeferCleanup(func() {
		cancel()
		running.Wait()
	})
	Eventually(ctx, finished.Load).Should(BeNumerically(">", 0))
	return finished
}
