package e2e

import (
	"os"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"golang.org/x/sys/unix"

	"quoin.dev/quoin/e2e/cluster"
)

var _ = Describe("a full disk", func() {
	// A file system of its own is the only honest way to fill a disk.
	It("ends the member before it acknowledges what is not on disk", func() {
		c := prepare(cluster.Options{Members: 1})
		m := c.Members[0]
		Expect(os.MkdirAll(m.Dir, 0o700)).To(Succeed())
		if err := unix.Mount("tmpfs", m.Dir, "tmpfs", 0, "size=220m,mode=700"); err != nil {
			Skip("needs the right to mount a small file system: " + err.Error())
		}
		DeferCleanup(func() {
			_ = m.Kill()
			Expect(unix.Unmount(m.Dir, 0)).To(Succeed())
		})
		Expect(c.Start()).To(Succeed())
		cl := connect(c)
		ctx := within(2 * time.Minute)
		acknowledged := 0
		for i := 0; m.Running(); i++ {
			Expect(i).To(BeNumerically("<", 1000), "the disk never filled up")
			if _, err := cl.Put(within(10*time.Second), "fill", strings.Repeat("x", 1_000_000)); err == nil {
				acknowledged++
			}
		}
		Expect(m.ExitCode()).To(Equal(1))
		Expect(m.Log()).To(ContainSubstring("no space left on device"))
		Expect(acknowledged).To(BeNumerically(">", 10))

		Expect(unix.Mount("tmpfs", m.Dir, "tmpfs", unix.MS_REMOUNT, "size=600m")).To(Succeed())
		Expect(m.Start()).To(Succeed())
		response, err := cl.Get(ctx, "fill")
		Expect(err).NotTo(HaveOccurred())
		Expect(response.Kvs[0].Version).To(BeNumerically(">=", acknowledged))
	})
})
