//go:build linux

package kubernetes_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/client"
	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
	"quoin.dev/quoin/internal/build"
)

// lastFreeEtcd is the version in Bitnami's last free image. It is too old for a rolling upgrade.
const lastFreeEtcd = "3.6.4"

var _ = Describe("Migration from Bitnami's chart", Label("bitnami"), func() {
	It("replaces etcd "+cluster.EtcdVersion+" member by member, and rolls back", func(ctx SpecContext) {
		r := installBitnami(ctx, cluster.EtcdImage, 3)
		before := r.awaitMembers(ctx, 3)
		l := r.startLoad(ctx)

		r.migrate(ctx, 3)
		expectSameMembers(before, r.awaitMembers(ctx, 3))
		expectAvailable(ctx, l)
		r.expectReplicated(ctx, l, 3)

		l = r.startLoad(ctx)
		Eventually(ctx, func() (string, error) { return r.quoinctl(ctx, "downgrade", "enable", "3.6") }).Should(ContainSubstring("success"))
		for ordinal := range 3 {
			Eventually(ctx, r.client(ordinal).Status).WithArguments(r.endpoint(ordinal)).Should(HaveField("StorageVersion", "3.6.0"))
		}
		r.helm(ctx, "rollback", "shop", "1", "--wait", "--timeout=8m")
		Eventually(ctx, r.pods).Should(HaveEach(HaveField("Images", ConsistOf(cluster.EtcdImage))))
		expectSameMembers(before, r.awaitMembers(ctx, 3))
		expectIntact(ctx, l)
	}, SpecTimeout(specTimeout))

	It("replaces etcd 3.5.37 member by member, and rolls back without a downgrade", func(ctx SpecContext) {
		etcd := importEtcd(ctx, "3.5.37")
		r := installBitnami(ctx, etcd, 3)
		before := r.awaitMembers(ctx, 3)
		l := r.startLoad(ctx)

		r.migrate(ctx, 3)
		expectSameMembers(before, r.awaitMembers(ctx, 3))

		r.helm(ctx, "rollback", "shop", "1", "--wait", "--timeout=8m")
		expectSameMembers(before, r.awaitImage(ctx, etcd, 3))
		expectIntact(ctx, l)
		r.expectReplicated(ctx, l, 3)
	}, SpecTimeout(specTimeout))

	DescribeTable("replaces etcd "+lastFreeEtcd+" after stopping it, and then scales", func(ctx SpecContext, count int) {
		r := installBitnami(ctx, importEtcd(ctx, lastFreeEtcd), count)
		before := r.awaitMembers(ctx, count)
		lease := must(r.client().Grant(ctx, 3600)).ID
		must(r.client().Put(ctx, "leased", "yes", client.WithLease(lease)))
		l := r.startLoad(ctx)

		r.kubectl(ctx, "delete", "statefulset", "shop-etcd", "--cascade=foreground")
		r.migrate(ctx, count)
		expectSameMembers(before, r.awaitMembers(ctx, count))
		Expect(must(r.client().Get(ctx, "leased")).Kvs).To(ConsistOf(HaveField("Lease", BeEquivalentTo(lease))))

		r.helm(ctx, "upgrade", "shop", chartDir, "--reuse-values", "--wait", "--timeout=8m", fmt.Sprint("--set=replicaCount=", count+2))
		Expect(r.awaitMembers(ctx, count+2).clusterID).To(Equal(before.clusterID))
		expectIntact(ctx, l)
		r.expectReplicated(ctx, l, count+2)
	},
		Entry("with one member, that chart's default", 1, SpecTimeout(specTimeout)),
		Entry("with three members", 3, SpecTimeout(specTimeout)),
	)

	It("moves etcd 3.5.21 to new volumes through a bucket, and continues to back up there", func(ctx SpecContext) {
		r := installBitnami(ctx, importEtcd(ctx, "3.5.21"), 3)
		r.startBucket(ctx)
		l := r.startLoad(ctx)
		expectIntact(ctx, l)
		r.backupOnce(ctx)

		r.name = "quoin"
		r.install(ctx, "--set=restore.from="+bucketURL, "--set=backup.to="+bucketURL,
			"--set=backup.credentialsSecret=bucket,auth.existingSecret=shop-etcd,auth.passwordKey=etcd-root-password")
		r.awaitMembers(ctx, 3)
		r.expectReplicated(ctx, l, 3)
		expectAvailable(ctx, r.startLoad(ctx))
		r.awaitBackup(ctx)
	}, SpecTimeout(specTimeout))
})

func importEtcd(ctx context.Context, version string) string {
	GinkgoHelper()
	name := "localhost/etcd:" + version
	if !kube.HasImage(ctx, name) {
		importBinary(ctx, name, "/usr/local/bin/etcd", must(build.Etcd(ctx, version)))
	}
	return name
}

// installBitnami installs the stand-in as the release "shop", and enables authentication as that chart's scripts do.
func installBitnami(ctx context.Context, etcdImage string, count int) *release {
	GinkgoHelper()
	r := newRelease(ctx)
	r.name = "shop-etcd"
	// Such releases come from Helm 3, which does not use server-side apply.
	r.helm(ctx, "install", "shop", "testdata/bitnami", "--server-side=false", "--wait", "--timeout=5m",
		fmt.Sprintf("--set=image=%s,replicas=%d,password=bitnami", etcdImage, count))
	r.awaitMembers(ctx, count)
	c := r.client(0)
	must(c.UserAdd(ctx, "root", "bitnami"))
	must(c.UserGrantRole(ctx, "root", "root"))
	must(c.AuthEnable(ctx))
	r.user, r.password = "root", "bitnami"
	return r
}

// migrate follows the manual, with the values file that it shows.
func (r *release) migrate(ctx context.Context, count int) {
	GinkgoHelper()
	block := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(must(os.ReadFile("../../docs/bitnami.md")))
	Expect(block).NotTo(BeNil(), "the manual has no values file")
	values := filepath.Join(GinkgoT().TempDir(), "values.yaml")
	Expect(os.WriteFile(values, block[1], 0o644)).To(Succeed())
	repository, tag, _ := strings.Cut(quoinImage, ":")

	r.kubectl(ctx, "annotate", "secret", "shop-etcd", "shop-etcd-jwt-token", "helm.sh/resource-policy=keep")
	r.helm(ctx, "upgrade", "shop", chartDir, "--reset-values", "--values", values, "--wait", "--timeout=10m",
		fmt.Sprintf("--set=image.repository=%s,image.tag=%s,replicaCount=%d,resources.requests.cpu=50m", repository, tag, count))
	Expect(r.pods(ctx)).To(HaveEach(HaveField("Images", ConsistOf(HavePrefix(repository+":")))))
	r.helm(ctx, "test", "shop")
}
