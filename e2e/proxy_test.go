package e2e

import (
	"slices"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/cluster"
)

// proxyLabel makes the clients of a spec reach their cluster through gRPC proxies. -ginkgo.label-filter=proxy runs all such specs.
const proxyLabel = "proxy"

// Labels for the run of a spec through the proxy: a few specs run with every check, the others at night.
var (
	proxyEssential = append(Label(proxyLabel), essential...)
	proxyNightly   = Label(proxyLabel, "nightly")
)

const proxySuffix = ", through the gRPC proxy"

// itAlsoProxied declares a spec twice: as It does, and through the proxy with the given labels instead of those in args.
func itAlsoProxied(text string, labels Labels, args ...any) {
	GinkgoHelper()
	It(text, args...)
	It(text+proxySuffix, relabel(labels, args)...)
}

// entryAlsoProxied is itAlsoProxied for the entry of a table.
func entryAlsoProxied(text string, labels Labels, args ...any) []TableEntry {
	GinkgoHelper()
	return []TableEntry{Entry(text, args...), Entry(text+proxySuffix, relabel(labels, args)...)}
}

func relabel(labels Labels, args []any) []any {
	relabeled := []any{labels}
	for _, arg := range args {
		if _, ok := arg.(Labels); !ok {
			relabeled = append(relabeled, arg)
		}
	}
	return relabeled
}

// proxied reports whether the current spec runs through the proxy.
func proxied() bool { return slices.Contains(CurrentSpecReport().Labels(), proxyLabel) }

// frontend returns the process that clients connect to in order to reach a member: the member, or its proxy.
func frontend(c *cluster.Cluster, m *cluster.Member) *cluster.Member {
	GinkgoHelper()
	all, err := c.Frontends(m)
	Expect(err).NotTo(HaveOccurred())
	return all[0]
}

// expectProxiesSurvived fails a proxied spec that bypassed the proxy, or in which a proxy exited.
func expectProxiesSurvived(c *cluster.Cluster) {
	GinkgoHelper()
	Expect(c.Proxies()).NotTo(BeEmpty(), "the spec used no proxy")
	for _, p := range c.Proxies() {
		Expect(p.Running()).To(BeTrue(), "%s has exited", p.Name)
	}
}
