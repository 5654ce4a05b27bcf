//go:build linux

package kubernetes_test

import (
	"os"
	"path/filepath"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/api/version"
)

var _ = Describe("The plain manifests", func() {
	It("run a cluster and its backup without Helm, and scale", func(ctx SpecContext) {
		r := newRelease(ctx)
		r.backupValues(ctx)
		edit := strings.NewReplacer(`"quoin:`+version.Product, `"`+quoinImage, "cpu: 250m", "cpu: 50m", `claimName: "quoin-backup"`, "claimName: backups")
		manifest := edit.Replace(string(must(os.ReadFile("../../release/kubernetes/quoin.yaml"))))
		r.apply(ctx, manifest+edit.Replace(string(must(os.ReadFile("../../release/kubernetes/backup-deployment.yaml")))))
		first := r.awaitMembers(ctx, 3)
		l := r.startLoad(ctx)

		r.apply(ctx, strings.NewReplacer(`size: "3"`, `size: "1"`, "replicas: 3", "replicas: 1").Replace(manifest))
		Expect(r.awaitMembers(ctx, 1).clusterID).To(Equal(first.clusterID))
		expectAvailable(ctx, l)
		r.awaitBackup(ctx)
	}, SpecTimeout(specTimeout))
})

var _ = Describe("The chart's options", func() {
	// The cluster lacks the custom resources of the Prometheus Operator.
	It("render objects that the API server accepts", func(ctx SpecContext) {
		r := newRelease(ctx)
		manifest := filepath.Join(GinkgoT().TempDir(), "everything.yaml")
		text := r.helm(ctx, "template", r.name, chartDir, "--values=../../tools/chart/testdata/everything.yaml",
			"--set=monitoring.podMonitor.enabled=false,monitoring.alerts.enabled=false,serviceAccount.name=default,priorityClassName=")
		Expect(os.WriteFile(manifest, []byte(text), 0o644)).To(Succeed())
		Expect(r.kubectl(ctx, "apply", "--server-side", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "--filename", manifest)).
			To(And(ContainSubstring("statefulset.apps/quoin "), ContainSubstring("networkpolicy"), ContainSubstring("pod/quoin-test ")))
	}, SpecTimeout(specTimeout))
})
