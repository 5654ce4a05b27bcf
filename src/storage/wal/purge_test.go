package wal

import (
	"io/fs"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

func TestPurgeKeepsTheNewestFiles(t *testing.T) {
	g, dir := NewWithT(t), t.TempDir()
	for _, name := range []string{"1.snap", "2.snap", "3.snap", "db"} {
		writeFile(t, vfs.OS(), filepath.Join(dir, name), nil)
	}
	g.Expect(Purge(dir, ".snap", 0, Options{})).To(BeEmpty(), "0 keeps all")
	_, err := Purge(filepath.Join(dir, "missing"), ".snap", 1, Options{})
	g.Expect(err).To(MatchError(fs.ErrNotExist))
	removed, err := Purge(dir, ".snap", 1, Options{FS: vfstest.NewFault(vfs.OS(), vfstest.Rule{Op: vfstest.OpRemove, Skip: 1, Err: errDisk})})
	g.Expect(err).To(MatchError(errDisk))
	g.Expect(removed).To(Equal([]string{"1.snap"}))
	g.Expect(Purge(dir, ".snap", 1, Options{})).To(Equal([]string{"2.snap"}))
}

func TestRemoveSparesSkipsOneInUse(t *testing.T) {
	mem := logOf(t)
	for _, name := range spareNames {
		writeFile(t, mem, "/member/wal/"+name, nil)
	}
	f, err := vfs.Lock(mem, "/member/wal/0.tmp")
	must(t, err)
	defer f.Close()
	RemoveSpares("/member/wal", Options{FS: mem})
	NewWithT(t).Expect(names(t, mem, "/member/wal")).To(Equal([]string{"0.tmp"}))
}

func TestPurgeSegmentsStopsAtOneThatIsLocked(t *testing.T) {
	g := NewWithT(t)
	w, segments := tenEach(t)
	must(t, w.Release(50))
	f, err := vfs.Lock(w.options.FS, segments[1].path)
	must(t, err)
	defer f.Close()
	removed, _, err := w.PurgeSegments(Retention{Index: 50})
	g.Expect(removed, err).To(Equal([]string{filepath.Base(segments[0].path)}))
	g.Expect(w.Purged(10)).To(BeTrue())
	g.Expect(w.Purged(11)).To(BeFalse())
	n, _ := drain(t, newReader(t, w, 11), entries(11, 50, 2))
	g.Expect(n).To(Equal(40))
}

func TestLogWithoutSegmentsIsNeitherPurgedNorDamaged(t *testing.T) {
	w := create(t, vfstest.NewMem(), Options{SegmentBytes: 4096})
	must(t, w.options.FS.Remove(segmentPath(w.dir, 0, 0)), w.Scrub(unpaced))
	NewWithT(t).Expect(w.Purged(0)).To(BeFalse())
	NewWithT(t).Expect(w.CheckFiles()).NotTo(Succeed())
	must(t, w.Close())
}
