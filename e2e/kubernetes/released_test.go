//go:build linux

package kubernetes_test

import (
	"context"
	"errors"
	"path/filepath"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/testimage"
	releaseimage "quoin.dev/quoin/tools/release/image"
)

var _ = It("A release of "+build.LatestRelease+" stays available during an upgrade and a rollback", func(ctx SpecContext) {
	chart, image := importReleased(ctx)
	r := newRelease(ctx)
	r.helm(ctx, "install", r.name, chart, "--wait", "--timeout=5m", withImage(image))
	members := r.awaitMembers(ctx, 3)
	l := r.startLoad(ctx)
	r.expectRefused(ctx, "in two upgrades", "--set=replicaCount=1", withImage(quoinImage))

	r.upgrade(ctx, withImage(quoinImage))
	expectSameMembers(members, r.awaitImage(ctx, quoinImage, 3))
	Expect(r.helm(ctx, "test", r.name, "--logs")).To(ContainSubstring("healthy: 3 of 3"))

	r.helm(ctx, "rollback", r.name, "1", "--wait", "--timeout=8m")
	expectSameMembers(members, r.awaitImage(ctx, image, 3))
	expectAvailable(ctx, l)
	r.expectReplicated(ctx, l, 3)
}, SpecTimeout(specTimeout))

// importReleased takes the release from Git's history. It returns the directory of its chart, and the name of its image.
func importReleased(ctx context.Context) (chart, image string) {
	GinkgoHelper()
	released, err := build.Released(ctx, build.Server)
	if errors.Is(err, build.ErrNoHistory) {
		Skip(err.Error())
	}
	Expect(err).NotTo(HaveOccurred())
	source, archive := released.Dir, filepath.Join(GinkgoT().TempDir(), "image.tar")
	if image = "localhost/quoin:commit-" + build.LatestRelease; !kube.HasImage(ctx, image) {
		must(testimage.Write(ctx, archive, testimage.Options{
			Variant: releaseimage.Default, Names: []string{image}, Source: source, Without: []string{"quoin-backup"},
		}))
		Expect(kube.Import(ctx, archive)).To(Succeed())
	}
	return filepath.Join(source, "release", "chart", "quoin"), image
}
