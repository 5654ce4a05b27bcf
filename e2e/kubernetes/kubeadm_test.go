//go:build linux

package kubernetes_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/client"
	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/testimage"
	releaseimage "quoin.dev/quoin/tools/release/image"
)

var _ = Describe("kubeadm's static pod", disruptive, Serial, func() {
	It("goes from etcd 3.6 to the drop-in image by changing one line, and back by the manual", func(ctx SpecContext) {
		const replace, rollBack, backUp = "Replace etcd in a kubeadm cluster", "Roll back to etcd", "Back up a control plane"
		node := kube.ControlPlane()
		DeferCleanup(func() {
			if CurrentSpecReport().Failed() {
				AddReportEntry("nodes", kube.NodeLogs())
			}
		})
		Expect(kube.Install("quoinctl", must(build.Static(ctx, build.Spec{Package: build.Ctl})))).To(Succeed())
		archive := node.Path("root/" + regexp.MustCompile(`\S+\.docker\.tar`).FindString(manualCommands(replace)))
		Expect(os.MkdirAll(filepath.Dir(archive), 0o755)).To(Succeed())
		images := must(testimage.Write(ctx, archive, testimage.Options{Variant: releaseimage.DropIn}))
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

		By(replace)
		must(runOnControlPlane(ctx, manualCommands(backUp)+manualCommands(replace)))
		changed := slices.DeleteFunc(manifest(), func(line string) bool { return slices.Contains(original, line) })
		Expect(changed).To(ConsistOf(HavePrefix("    image: ")))
		Expect(manifest()).To(HaveLen(len(original)))
		expectControlPlaneOn(images...)
		r.kubectl(ctx, "create", "configmap", "written-by-quoin")

		By(rollBack)
		Expect(runOnControlPlane(ctx, manualCommands(backUp)+manualCommands(rollBack))).To(ContainSubstring("\nready\n"))
		Expect(manifest()).To(Equal(original))
		expectControlPlaneOn(cluster.EtcdImage)
		Expect(runOnControlPlane(ctx, "quoinctl endpoint status")).To(ContainSubstring(cluster.EtcdVersion))
		r.kubectl(ctx, "get", "configmap", "written-by-etcd", "written-by-quoin")
		expectIntact(ctx, l)
	}, SpecTimeout(specTimeout))
})

var shellBlock = regexp.MustCompile("(?ms)^```sh[^\n]*\n(.*?)^```")

// manualCommands returns the commands that a reader sees below a heading of docs/kubernetes.md.
func manualCommands(heading string) (commands string) {
	GinkgoHelper()
	_, section, _ := strings.Cut(string(must(os.ReadFile("../../docs/kubernetes.md"))), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, block := range shellBlock.FindAllStringSubmatch(section, -1) {
		commands += block[1]
	}
	Expect(commands).NotTo(BeEmpty(), "the commands below %q", heading)
	return commands
}

// runOnControlPlane runs commands as root, with the variables from the top of the page.
func runOnControlPlane(ctx context.Context, commands string) (string, error) {
	return kube.ControlPlane().Run(ctx, "bash", "-ec", "cd\n"+manualCommands("Kubernetes")+commands)
}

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
