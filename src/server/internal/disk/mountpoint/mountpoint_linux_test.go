package mountpoint

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
)

func TestOf(t *testing.T) {
	w, link := NewWithT(t), filepath.Join(t.TempDir(), "link")
	w.Expect(os.Symlink("/proc/self", link)).To(Succeed())
	w.Expect(Of("/")).To(Equal("/"))
	w.Expect(Of("/proc")).To(Equal("/proc"))
	w.Expect(Of("/proc/self/fd")).To(Equal("/proc"))
	w.Expect(Of(link)).To(Equal("/proc"))
	w.Expect(Of(link + "/missing")).To(Equal("/proc"))
}

func TestSame(t *testing.T) {
	w := NewWithT(t)
	w.Expect(Same(t.TempDir(), t.TempDir())).To(BeTrue())
	w.Expect(Same(t.TempDir(), "/proc")).To(BeFalse())
}
