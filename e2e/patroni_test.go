package e2e

import (
	"os/exec"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/cluster"
)

// pythonWithPatroni returns an interpreter that can import Patroni, or skips the spec.
func pythonWithPatroni() string {
	for _, name := range []string{"/usr/bin/python3", "python3"} { // the first one has the packages of the distribution
		if exec.CommandContext(within(time.Minute), name, "-c", "import patroni.dcs.etcd3").Run() == nil {
			return name
		}
	}
	Skip("no python3 has the module patroni.dcs.etcd3 (Debian: patroni, python3-etcd)")
	return ""
}

var _ = DescribeTable("Patroni's etcd3 setting takes, renews and hands over the leader lock"+proxySuffix, Label(proxyLabel), func(auth bool) {
	python := pythonWithPatroni()
	c := start(cluster.Options{Members: 1, Flags: []string{"--bcrypt-cost=4"}})
	ctx := within(3 * time.Minute)
	args := []string{"testdata/patroni_etcd3.py", address(frontend(c, c.Members[0]).ClientURL)}
	if auth {
		cl := connect(c)
		Expect(cl.UserAdd(ctx, "root", "secret")).Error().NotTo(HaveOccurred())
		Expect(cl.UserGrantRole(ctx, "root", "root")).Error().NotTo(HaveOccurred())
		Expect(cl.AuthEnable(ctx)).Error().NotTo(HaveOccurred())
		args = append(args, "root", "secret")
	}
	out, err := exec.CommandContext(ctx, python, args...).CombinedOutput()
	Expect(err).NotTo(HaveOccurred(), "%s", out)
	Expect(string(out)).To(HaveSuffix("done\n"))
},
	Entry("without authentication", false),
	Entry("with a password", true),
)
