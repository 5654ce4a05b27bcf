package e2e

import (
	"fmt"
	"os"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/client"
	"quoin.dev/quoin/e2e/cluster"
)

// etcd#21178, etcd#20269, etcd#10817: a voter that has forgotten what it acknowledged may help to undo it.
var _ = Describe("a member of three whose data", func() {
	write := func(c *cluster.Cluster, away *cluster.Member, n int) {
		GinkgoHelper()
		cl, ctx := connect(c, away), within(time.Minute)
		for i := range n {
			_, err := cl.Put(ctx, fmt.Sprint("k", i), "v")
			Expect(err).NotTo(HaveOccurred())
		}
	}

	// lose starts a cluster, and restarts a follower after a change to its directory.
	lose := func(change func(c *cluster.Cluster, away *cluster.Member), flags ...string) (*cluster.Cluster, *cluster.Member) {
		GinkgoHelper()
		c := start(cluster.Options{Members: 3, Flags: flags})
		away := others(c, leaderOf(within(time.Minute), c))[0]
		write(c, away, 20)
		change(c, away)
		Expect(away.Launch()).To(Succeed())
		return c, away
	}
	gone := func(state string) func(*cluster.Cluster, *cluster.Member) {
		return func(_ *cluster.Cluster, away *cluster.Member) {
			Expect(away.Kill()).To(Succeed())
			Expect(os.RemoveAll(away.Dir)).To(Succeed())
			away.State = state
		}
	}
	older := func(c *cluster.Cluster, away *cluster.Member) {
		copied := away.Dir + ".older"
		Expect(away.Stop()).To(Succeed())
		Expect(os.CopyFS(copied, os.DirFS(away.Dir))).To(Succeed())
		Expect(away.Start()).To(Succeed())
		write(c, away, 200)
		Expect(away.Kill()).To(Succeed())
		Expect(os.RemoveAll(away.Dir)).To(Succeed())
		Expect(os.Rename(copied, away.Dir)).To(Succeed())
	}

	DescribeTable("is lost rejoins, and votes once it is ready", func(change func(*cluster.Cluster, *cluster.Member)) {
		c, away := lose(change)
		Expect(away.WaitReady(time.Minute)).To(Succeed())
		Expect(others(c, away)[0].Stop()).To(Succeed())
		write(c, away, 1)
		got, err := connect(c, away).Get(within(time.Minute), "k19")
		Expect(err).NotTo(HaveOccurred())
		Expect(got.Kvs).To(HaveLen(1))
	},
		Entry("when it is gone and the state is new", gone("new")),
		Entry("when it is gone and the state is existing", gone("existing")),
		Entry("when it is an older copy", older),
	)

	DescribeTable("is 1 GB returns while no write fails", Label("nightly"), func(change func(*cluster.Cluster, *cluster.Member)) {
		c := start(cluster.Options{Members: 3})
		away := others(c, leaderOf(within(time.Minute), c))[0]
		cl, ctx := connect(c, others(c, away)...), within(10*time.Minute)
		value := strings.Repeat("v", 7<<10) // with its row, two pages
		for batch := range 1000 {
			var puts []client.Op
			for i := range 128 {
				puts = append(puts, client.OpPut(fmt.Sprint(batch, "/", i), value))
			}
			Expect(cl.Txn(ctx).Then(puts...).Commit()).Error().NotTo(HaveOccurred())
		}
		change(c, away)

		began, ready := time.Now(), make(chan error, 1)
		Expect(away.Launch()).To(Succeed())
		go func() { ready <- away.WaitReady(5 * time.Minute) }()
		writes, longest := 0, time.Duration(0)
		for ; len(ready) == 0; writes++ {
			sent := time.Now()
			Expect(cl.Put(ctx, "meanwhile", "v")).Error().NotTo(HaveOccurred())
			longest = max(longest, time.Since(sent))
		}
		took := time.Since(began)
		Expect(<-ready).To(Succeed())
		status, err := connect(c, away).Status(ctx, "")
		Expect(err).NotTo(HaveOccurred())
		Expect(status.DbSizeInUse).To(BeNumerically(">=", 1e9))
		AddReportEntry("returned", fmt.Sprintf("%d MB in %v; %d writes meanwhile, the longest took %v", status.DbSizeInUse/1e6, took, writes, longest))
		Expect(others(c, away)[0].Stop()).To(Succeed())
		write(c, away, 1)
	},
		Entry("when it is lost", gone("new")),
		Entry("when its database is damaged", func(c *cluster.Cluster, m *cluster.Member) {
			Expect(connect(c, m).Put(within(time.Minute), "last", "the right value")).Error().NotTo(HaveOccurred())
			Expect(m.Stop()).To(Succeed())
			damage(m, "the right value", "the right value", "the wrong value")
		}),
	)

	DescribeTable("is lost ends with guidance if it may not rejoin", func(change func(*cluster.Cluster, *cluster.Member), wanted string) {
		c, away := lose(change, "--auto-rejoin=false")
		Eventually(away.Running, "20s").Should(BeFalse())
		Expect(away.ExitCode()).To(Equal(1))
		Expect(away.Log()).To(And(ContainSubstring(wanted), ContainSubstring("remove")))
		Expect(away.Log()).NotTo(ContainSubstring("goroutine "))
		write(c, others(c, away)[0], 1)
	},
		Entry("when it is gone", gone("existing"), "has already been bootstrapped"),
		Entry("when it is an older copy", older, "this member's raft log lacks entries that it has acknowledged"),
	)
})

// others are all members but one.
func others(c *cluster.Cluster, but *cluster.Member) (list []*cluster.Member) {
	for _, m := range c.Members {
		if m != but {
			list = append(list, m)
		}
	}
	return list
}
