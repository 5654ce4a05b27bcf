package e2e

import (
	"context"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/client"
	"quoin.dev/quoin/e2e/cluster"
)

// essential specs run with every check, the others with --all.
var essential = Label("essential")

func TestEndToEnd(t *testing.T) {
	RegisterFailHandler(Fail)
	RunSpecs(t, "quoin end to end")
}

// start runs a cluster for one test; the logs of its members are shown when the test fails.
func start(o cluster.Options) *cluster.Cluster {
	GinkgoHelper()
	c := prepare(o)
	Expect(c.Start()).To(Succeed())
	return c
}

// prepare makes a cluster that the test starts itself.
func prepare(o cluster.Options) *cluster.Cluster {
	GinkgoHelper()
	o.Proxy = proxied()
	c, err := cluster.New(o)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func() {
		if CurrentSpecReport().Failed() {
			for _, m := range append(c.Proxies(), c.Members...) {
				AddReportEntry(m.Name, m.Log())
			}
		}
		c.Close()
	})
	if o.Proxy {
		DeferCleanup(expectProxiesSurvived, c)
	}
	return c
}

// connect returns a client of some members, or of all.
func connect(c *cluster.Cluster, members ...*cluster.Member) *client.Client {
	GinkgoHelper()
	cl, err := c.Client(members...)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(cl.Close)
	return cl
}

// within returns a context that ends the test's calls.
func within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	DeferCleanup(cancel)
	return ctx
}
