package e2e

import (
	"os"
	"path/filepath"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/cluster"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/restore"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/wal"
)

var _ = Describe("quoinutl recover", func() {
	recoverFrom := func(members ...*cluster.Member) string {
		GinkgoHelper()
		args := []string{"recover"}
		for _, m := range members {
			args = append(args, "--data-dir", m.Dir)
		}
		out, err := program(utlProgram, args...).CombinedOutput()
		Expect(err).NotTo(HaveOccurred(), "%s", out)
		return string(out)
	}
	snapshots := []string{"--snapshot-count=50", "--snapshot-catchup-entries=10", "--strict-reconfig-check=false"}

	It("continues from the survivor with the most data, and forces only once", func() {
		ctx := within(2 * time.Minute)
		c := start(cluster.Options{Members: 3, Flags: snapshots})
		behind, ahead, lost := c.Members[0], c.Members[1], c.Members[2]
		Expect(failure(program(utlProgram, "recover", "--data-dir", ahead.Dir, "--timeout=1ms"))).To(ContainSubstring("is running"))
		Expect(behind.Stop()).To(Succeed())
		l := startLoad(connect(c, ahead, lost), 4)
		l.reached(200)
		l.stop()
		Expect(ahead.Kill()).To(Succeed())
		Expect(lost.Kill()).To(Succeed())

		Expect(recoverFrom(behind, ahead)).To(ContainSubstring(ahead.Name + " has the most data"))
		Expect(ahead.Start()).To(Succeed())
		cl := connect(c, ahead)
		l.verify(ctx, cl)
		expectMembers(ctx, c, ahead)

		Expect(os.RemoveAll(lost.Dir)).To(Succeed())
		add(ctx, cl, lost, false)
		Expect(lost.Start()).To(Succeed())
		Expect(ahead.Kill()).To(Succeed())
		Expect(ahead.Start()).To(Succeed())
		expectMembers(ctx, c, ahead, lost)
		expectSame(ctx, c, ahead, lost)
	})

	It("fails over to a learner", func() {
		ctx := within(2 * time.Minute)
		c := start(cluster.Options{Members: 1, Flags: snapshots})
		voter, learner := c.Members[0], newcomer(c)
		cl := connect(c, voter)
		add(ctx, cl, learner, true)
		Expect(learner.Start()).To(Succeed())
		put, err := cl.Put(ctx, "a", "1")
		Expect(err).NotTo(HaveOccurred())
		Eventually(func() int64 { return revisionOf(ctx, c, learner) }, "30s", "20ms").Should(Equal(put.Header.Revision))
		Expect(voter.Kill()).To(Succeed())
		Expect(learner.Stop()).To(Succeed())

		recoverFrom(learner)
		Expect(learner.Start()).To(Succeed())
		expectMembers(ctx, c, learner)
		Expect(connect(c, learner).Put(ctx, "a", "2")).To(HaveField("Header.Revision", put.Header.Revision+restore.DefaultBump+1))
	})

	DescribeTable("leaves the old member or the recovered one if it is interrupted", func(committed, repeated bool) {
		ctx := within(2 * time.Minute)
		c := start(cluster.Options{Members: 2})
		survivor, other := c.Members[0], c.Members[1]
		put, err := connect(c, survivor).Put(ctx, "a", "1")
		Expect(err).NotTo(HaveOccurred())
		Expect(survivor.Kill()).To(Succeed())
		Expect(other.Kill()).To(Succeed())
		recoverFrom(survivor)
		rewindRecovery(survivor.Dir, committed)
		if repeated {
			recoverFrom(survivor)
		}
		members, revision := []*cluster.Member{survivor}, put.Header.Revision+restore.DefaultBump
		if !committed && !repeated {
			members, revision = c.Members, put.Header.Revision
			Expect(other.Launch()).To(Succeed())
		}
		Expect(survivor.Start()).To(Succeed())
		expectMembers(ctx, c, members...)
		Expect(connect(c, survivor).Get(ctx, "a")).To(And(HaveField("Kvs", HaveLen(1)), HaveField("Header.Revision", revision)))
		Expect(filepath.Glob(filepath.Join(layout.SnapDir(survivor.Dir), "*.snap.db"))).To(BeEmpty(), "it could pass for a leader's database")
	},
		Entry("before the WAL restarts", false, false),
		Entry("before the WAL restarts, and repeated", false, true),
		Entry("before the database is in place", true, false),
		Entry("before the database is in place, and repeated", true, true),
	)
})

// rewindRecovery uses the copy to return to the moment before the new database is moved into place. Unless the recovery is committed,
// it also puts the old WAL back.
func rewindRecovery(dir string, committed bool) {
	GinkgoHelper()
	copies, _ := filepath.Glob(filepath.Join(dir, layout.CopyPrefix+"*"))
	Expect(copies).To(HaveLen(1))
	marks, err := wal.Marks(layout.WALDir(dir), wal.Options{})
	Expect(err).NotTo(HaveOccurred())
	Expect(os.Rename(layout.DBPath(dir), snap.ReceivedPath(layout.SnapDir(dir), marks[0].Index))).To(Succeed())
	Expect(os.Rename(layout.DBPath(copies[0]), layout.DBPath(dir))).To(Succeed())
	if !committed {
		Expect(os.RemoveAll(layout.WALDir(dir))).To(Succeed())
		Expect(os.Rename(layout.WALDir(copies[0]), layout.WALDir(dir))).To(Succeed())
	}
}
