package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"golang.org/x/sys/unix"

	"quoin.dev/quoin/e2e/cluster"
	"quoin.dev/storage/layout"
)

var _ = Describe("a member whose volume is not mounted", func() {
	// newVolume returns an empty file system that keeps its files while it is not attached to a member.
	newVolume := func() string {
		volume := GinkgoT().TempDir()
		if err := unix.Mount("tmpfs", volume, "tmpfs", 0, "mode=700"); err != nil {
			Skip("needs the right to mount a small file system: " + err.Error())
		}
		DeferCleanup(func() { _ = unix.Unmount(volume, unix.MNT_DETACH) }) // it may be detached already
		return volume
	}
	attach := func(volume string, m *cluster.Member) {
		GinkgoHelper()
		Expect(os.MkdirAll(m.Dir, 0o700)).To(Succeed())
		Expect(unix.Mount(volume, m.Dir, "", unix.MS_BIND, "")).To(Succeed())
		DeferCleanup(func() { _ = unix.Unmount(m.Dir, unix.MNT_DETACH) }) // it may be detached already
	}
	detach := func(m *cluster.Member) {
		GinkgoHelper()
		Expect(m.Stop()).To(Succeed())
		Expect(unix.Unmount(m.Dir, unix.MNT_DETACH)).To(Succeed())
	}
	expectKey := func(c *cluster.Cluster, m *cluster.Member) {
		GinkgoHelper()
		Expect(connect(c, m).Get(within(time.Minute), "key")).To(HaveField("Kvs", HaveLen(1)))
	}

	DescribeTable("does not rebuild its data on the disk below", func(separateWAL bool) {
		c := prepare(cluster.Options{Members: 3})
		m, volume := c.Members[2], newVolume()
		if separateWAL {
			m.Extra = append(m.Extra, "--wal-dir="+filepath.Join(GinkgoT().TempDir(), "wal"))
		}
		attach(volume, m)
		Expect(c.Start()).To(Succeed())
		Expect(connect(c, m).Put(within(time.Minute), "key", "value")).Error().NotTo(HaveOccurred())

		detach(m)
		for range 2 {
			Expect(m.Launch()).To(Succeed())
			Eventually(m.Running, "30s").Should(BeFalse())
			Expect(m.ExitCode()).NotTo(BeZero())
		}
		Expect(m.Log()).To(And(ContainSubstring("had its data on a volume at"), ContainSubstring("Mount the volume")))

		By("starting with its volume")
		attach(volume, m)
		Expect(m.Start()).To(Succeed())
		expectKey(c, m)
		Expect(m.Log()).NotTo(ContainSubstring("this member has rejoined the cluster"))

		By("rejoining on an empty replacement")
		detach(m)
		attach(newVolume(), m)
		Expect(m.Start()).To(Succeed())
		expectKey(c, m)
	}, Entry("with the WAL on that volume", false), Entry("with the WAL elsewhere", true))

	It("does not rebuild a linked database on the disk below", func() {
		c := start(cluster.Options{Members: 3})
		m, volume := c.Members[2], newVolume()
		Expect(m.Stop()).To(Succeed())
		link, target := layout.DBPath(m.Dir), filepath.Join(volume, "db")
		Expect(exec.Command("mv", link, target).Run()).To(Succeed())
		Expect(os.Symlink(target, link)).To(Succeed())
		Expect(m.Start()).To(Succeed())
		Expect(m.Stop()).To(Succeed())

		Expect(unix.Unmount(volume, unix.MNT_DETACH)).To(Succeed())
		Expect(m.Launch()).To(Succeed())
		Eventually(m.Running, "30s").Should(BeFalse())
		Expect(m.Log()).To(ContainSubstring("had its data on a volume at"))
		Expect(target).NotTo(BeAnExistingFile())
	})
})
