//go:build linux

package stacked_test

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
	"quoin.dev/quoin/e2e/kubernetes/internal/manual"
	"quoin.dev/quoin/internal/build"
)

var (
	kube      *cluster.Cluster
	dataDisks *disks
	// quoinImages are the names of the drop-in image.
	quoinImages []string
)

func TestStacked(t *testing.T) {
	if os.Getenv("QUOIN_KUBERNETES") == "" {
		t.Skip("set QUOIN_KUBERNETES=1 to run a Kubernetes cluster")
	}
	if err := cluster.Supported(); err != nil {
		t.Skip(err)
	}
	RegisterFailHandler(Fail)
	SetDefaultEventuallyTimeout(5 * time.Minute)
	SetDefaultEventuallyPollingInterval(time.Second)
	EnforceDefaultTimeoutsWhenUsingContexts()
	RunSpecs(t, "quoin below stacked control planes")
}

var _ = BeforeSuite(func(ctx SpecContext) {
	ctl := must(build.Static(ctx, build.Spec{Package: build.Ctl}))
	dataDisks = &disks{dir: GinkgoT().TempDir()}
	DeferCleanup(dataDisks.unmount)
	dir := filepath.Join(os.TempDir(), "quoin-kubernetes-"+rand.Text()[:8])
	kube = must(cluster.Start(ctx, cluster.Options{Dir: dir, Stacked: true, Prepare: dataDisks.mount}))
	DeferCleanup(func(ctx SpecContext) error { return kube.Stop(ctx) })
	Expect(kube.Install("quoinctl", ctl)).To(Succeed())
	for _, n := range append(slices.Clone(kube.Nodes), kube.Spare) {
		quoinImages = must(manual.WriteImage(ctx, n))
	}
})

// must returns the value, and fails the spec if there is an error.
func must[T any](value T, err error) T {
	GinkgoHelper()
	if err != nil {
		// Gomega would truncate the output of a command.
		Fail(err.Error())
	}
	return value
}
