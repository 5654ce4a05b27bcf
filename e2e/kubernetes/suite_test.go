//go:build linux

package kubernetes_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/testimage"
	releaseimage "quoin.dev/quoin/tools/release/image"
)

// specTimeout allows for a busy machine, and for the kubelet's delay of up to 90 s in updating a mounted ConfigMap.
const specTimeout = 20 * time.Minute

// disruptive marks a spec that disrupts a node or the control plane. No other spec runs at the same time.
var disruptive = Label("disruptive")

var (
	kube *cluster.Cluster
	// quoinImage is the image of the working tree. upgradeImage is another tag of it.
	quoinImage, upgradeImage string
)

func TestKubernetes(t *testing.T) {
	if os.Getenv("QUOIN_KUBERNETES") == "" {
		t.Skip("set QUOIN_KUBERNETES=1 to run a Kubernetes cluster")
	}
	if err := cluster.Supported(); err != nil {
		t.Skip(err)
	}
	RegisterFailHandler(Fail)
	SetDefaultEventuallyTimeout(5 * time.Minute)
	SetDefaultEventuallyPollingInterval(time.Second)
	SetDefaultConsistentlyPollingInterval(time.Second)
	EnforceDefaultTimeoutsWhenUsingContexts()
	RunSpecs(t, "quoin on Kubernetes")
}

// setup is what the first of several Ginkgo processes passes to all.
type setup struct{ Dir, Image string }

var _ = SynchronizedBeforeSuite(func(ctx SpecContext) []byte {
	options := cluster.Options{Dir: filepath.Join(os.TempDir(), "quoin-kubernetes-"+rand.Text()[:8])}
	if keep := os.Getenv("QUOIN_KUBERNETES_KEEP"); keep != "" {
		options = cluster.Options{Dir: must(filepath.Abs(keep)), Keep: true}
	}
	kube = must(cluster.Start(ctx, options))
	if !options.Keep {
		DeferCleanup(func(ctx SpecContext) error { return kube.Stop(ctx) })
	}
	return must(json.Marshal(setup{Dir: options.Dir, Image: importImage(ctx)}))
}, func(ctx SpecContext, data []byte) {
	var s setup
	Expect(json.Unmarshal(data, &s)).To(Succeed())
	if kube == nil {
		kube = must(cluster.Start(ctx, cluster.Options{Dir: s.Dir}))
	}
	quoinImage, upgradeImage = s.Image, s.Image+upgradeSuffix
})

var _ = BeforeEach(func(ctx SpecContext) {
	DeferCleanup(must(kube.Lock(ctx, slices.Contains(CurrentSpecReport().Labels(), disruptive[0]))))
})

const upgradeSuffix = "-next"

// importImage loads the default image on all nodes. Its tag is a hash of its content, so runs that share a cluster do not interfere.
func importImage(ctx context.Context) string {
	archive := filepath.Join(GinkgoT().TempDir(), "quoin.tar")
	defer os.Remove(archive)
	must(testimage.Write(ctx, archive, testimage.Options{Variant: releaseimage.Default}))
	name := "localhost/quoin:test-" + must(build.Hash(archive))
	defer must(kube.Lock(ctx, false))()
	if !kube.HasImage(ctx, name) {
		must(testimage.Write(ctx, archive, testimage.Options{Variant: releaseimage.Default, Names: []string{name, name + upgradeSuffix}}))
		Expect(kube.Import(ctx, archive)).To(Succeed())
	}
	return name
}

// must returns the value, and fails the spec if there is an error.
func must[T any](value T, err error) T {
	GinkgoHelper()
	if err != nil {
		// Gomega would truncate the output of a command.
		Fail(err.Error())
	}
	return value
}
