package layout

import (
	"syscall"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs/vfstest"
)

func TestFullDiskLeavesMarkerUnchanged(t *testing.T) {
	g, fsys := NewWithT(t), vfstest.NewFault(vfstest.NewMem())
	g.Expect(Removed.Write(fsys, "/", []byte("old"))).To(Succeed())
	fsys.Add(vfstest.Rule{Op: vfstest.OpWrite, Err: syscall.ENOSPC, ShortBytes: 1})
	g.Expect(Removed.Write(fsys, "/", []byte("new"))).To(MatchError(syscall.ENOSPC))
	g.Expect(Removed.Read(fsys, "/")).To(BeEquivalentTo("old"))
	g.Expect(fsys.ReadDir("/")).To(HaveLen(1))
}

func TestRemoveSyncsOnlyIfMarkerExisted(t *testing.T) {
	g, fsys := NewWithT(t), vfstest.NewFault(vfstest.NewMem())
	g.Expect(Forced.Write(fsys, "/", nil)).To(Succeed())
	g.Expect(Forced.Exists(fsys, "/")).To(BeTrue())
	fsys.Add(vfstest.Rule{Op: vfstest.OpSyncDir, Err: syscall.EIO})
	g.Expect(Forced.Remove(fsys, "/")).To(MatchError(syscall.EIO))
	g.Expect(Forced.Exists(fsys, "/")).To(BeFalse())
	g.Expect(Forced.Remove(fsys, "/")).To(Succeed())
}
