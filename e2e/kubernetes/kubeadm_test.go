//go:build linux

package kubernetes_test

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"slices"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/client"
	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
	"quoin.dev/quoin/e2e/kubernetes/internal/manual"
	"quoin.dev/quoin/internal/build"
)

var _ = Describe("kubeadm's static pod", disruptive, Serial, func() {
	It("goes from etcd 3.6 to the drop-in image by changing one line, and back by the manual", func(ctx SpecContext) {
		node := kube.ControlPlane()
		DeferCleanup(func() {
			if CurrentSpecReport().Failed() {
				AddReportEntry("nodes", kube.NodeLogs())
			}
		})
		Expect(kube.Install("quoinctl", must(build.Static(ctx, build.Spec{Package: build.Ctl})))).To(Succeed())
		images := must(manual.WriteImage(ctx, node))
		follow := func(heading string) string {
			GinkgoHelper()
			By(heading)
			return must(manual.Run(ctx, node, slices.Concat(must(manual.Blocks(manual.BackUp)), must(manual.Blocks(heading)))...))
		}
		manifest := func() []string {
			return strings.Split(string(must(os.ReadFile(node.Path("etc/kubernetes/manifests/etcd.yaml")))), "\n")
		}
		original := manifest()

		r := newRelease(ctx)
		r.kubectl(ctx, "create", "configmap", "written-by-etcd")
		l := startLoad(ctx, controlPlaneClient())
		// Running a pod takes the API server, the scheduler, a kubelet and the watches between them.
		expectControlPlaneOn := func(images ...string) {
			GinkgoHelper()
			Eventually(ctx, kube.Namespace("kube-system").Pods).Should(ContainElement(And(
				HaveField("Name", "etcd-"+node.Name), HaveField("Ready", true), HaveField("Images", ConsistOf(BeElementOf(images))))))
			Expect(kube.AwaitReady(ctx)).To(Succeed())
			Expect(r.runPod(ctx, cluster.BusyboxImage, "echo", "scheduled")).To(Equal("scheduled\n"))
		}
		expectControlPlaneOn(cluster.EtcdImage)

		follow(manual.Replace)
		changed := slices.DeleteFunc(manifest(), func(line string) bool { return slices.Contains(original, line) })
		Expect(changed).To(ConsistOf(HavePrefix("    image: ")))
		Expect(manifest()).To(HaveLen(len(original)))
		expectControlPlaneOn(images...)
		r.kubectl(ctx, "create", "configmap", "written-by-quoin")

		Expect(follow(manual.RollBack)).To(ContainSubstring("\nready\n"))
		Expect(manifest()).To(Equal(original))
		expectControlPlaneOn(cluster.EtcdImage)
		Expect(manual.Run(ctx, node, "quoinctl endpoint status")).To(ContainSubstring(cluster.EtcdVersion))
		r.kubectl(ctx, "get", "configmap", "written-by-etcd", "written-by-quoin")
		expectIntact(ctx, l)
	}, SpecTimeout(specTimeout))
})

// controlPlaneClient returns a client of the API server's store.
func controlPlaneClient() *client.Client {
	GinkgoHelper()
	node := kube.ControlPlane()
	pki := node.Path("etc/kubernetes/pki/etcd") + "/"
	config := &tls.Config{
		RootCAs:      x509.NewCertPool(),
		Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(pki+"healthcheck-client.crt", pki+"healthcheck-client.key"))},
	}
	Expect(config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(pki + "ca.crt")))).To(BeTrue())
	c := must(dial(client.Config{Endpoints: []string{node.IP + ":2379"}, TLS: config}))
	DeferCleanup(func() { _ = c.Close() })
	return c
}
