package volume

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
)

func TestOf(t *testing.T) {
	w, link := NewWithT(t), filepath.Join(t.TempDir(), "link")
	w.Expect(os.Symlink("/proc/self", link)).To(Succeed())
	w.Expect(MountPoint("/")).To(Equal("/"))
	w.Expect(MountPoint("/proc")).To(Equal("/proc"))
	w.Expect(MountPoint("/proc/self/fd")).To(Equal("/proc"))
	w.Expect(MountPoint(link)).To(Equal("/proc"))
	w.Expect(MountPoint(link + "/missing")).To(Equal("/proc"))
}

func TestSame(t *testing.T) {
	w := NewWithT(t)
	w.Expect(same(t.TempDir(), t.TempDir())).To(BeTrue())
	w.Expect(same(t.TempDir(), "/proc")).To(BeFalse())
}
