//go:build linux

package kubernetes_test

import (
	"os"
	"path/filepath"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/nodes"
)

var _ = Describe("The test network", func() {
	It("protects the machine's settings, and leaves nothing behind when its owner exits", func(ctx SpecContext) {
		dir := filepath.Join(GinkgoT().TempDir(), "network")
		network := nodes.Open(dir, 1)
		Expect(network.Start(ctx, false)).To(Succeed())
		DeferCleanup(func(ctx SpecContext) error { return network.Stop(ctx) })
		Expect(os.WriteFile(network.Shared("init.sh"), []byte("sleep infinity"), 0o644)).To(Succeed())
		node := network.Nodes[0]
		Expect(node.Boot(ctx)).To(Succeed())

		const writable = `for f in /proc/sys/vm/swappiness /sys/kernel/mm /proc/sys/net/ipv4/ip_forward; do [ ! -w $f ] || echo $f; done`
		Expect(node.Run(ctx, "sh", "-c", writable)).To(Equal("/proc/sys/net/ipv4/ip_forward\n"))

		created := []string{dir}
		for line := range strings.Lines(string(must(os.ReadFile(filepath.Join(dir, "cgroups"))))) {
			created = append(created, strings.Fields(line)[1])
		}
		Expect(created).To(HaveEach(BeADirectory()))
		network.Abandon()
		Eventually(ctx, created).Should(HaveEach(Not(BeAnExistingFile())))
		Expect(node.Running()).To(BeFalse())
	}, SpecTimeout(specTimeout))
})
