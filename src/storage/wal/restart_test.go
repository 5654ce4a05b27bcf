package wal

import (
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

func TestRestartIsAtomic(t *testing.T) {
	restart := func(fsys vfs.FS) error {
		w, _, err := Open("/member/wal", Mark{}, Options{FS: fsys, SegmentBytes: 4096})
		if err != nil {
			return err
		}
		return w.Restart(mark(9, 2))
	}
	for step, done := 0, false; !done; step++ {
		g, mem := NewWithT(t), vfstest.NewMem()
		w := create(t, mem, Options{SegmentBytes: 4096})
		must(t, w.Append(state(1, 1, 2), entries(1, 3, 1)), w.Close())
		done = restart(vfstest.NewFault(mem, vfstest.Rule{Skip: step, Err: errDisk})) == nil
		for _, keep := range []bool{false, true} {
			after := mem.PowerCut(func() bool { return keep })
			marks, err := Marks("/member/wal", Options{FS: after})
			must(t, err)
			newest := marks[len(marks)-1]
			if done || newest.Index > 0 {
				g.Expect(newest.Index).To(BeEquivalentTo(9), "step %d", step)
				g.Expect(summary(read(t, after, newest))).To(Equal("{2 0 9}"), "step %d", step)
				continue
			}
			records, _, err := listed(t, after)
			must(t, err)
			g.Expect(records).To(HaveSuffix("3/1 {1 1 2}"), "step %d", step)
		}
	}
}

func TestRestartedLogNeedsNoEarlierSegment(t *testing.T) {
	g, mem := NewWithT(t), vfstest.NewMem()
	w := create(t, mem, Options{SegmentBytes: 4096})
	must(t, w.Append(state(1, 1, 2), entries(1, 3, 1)))
	g.Expect(w.Restart(mark(3, 2))).NotTo(Succeed(), "the log has that index")
	g.Expect(w.Restart(mark(4, 1))).NotTo(Succeed(), "the log has that term")
	must(t, w.Restart(mark(4, 2)), w.Append(nil, entries(5, 5, 2)))
	obsolete, err := w.Obsolete(4)
	g.Expect(obsolete).To(HaveLen(1))
	must(t, err, mem.Remove(obsolete[0]), w.Close())
	g.Expect(summary(read(t, mem, mark(4, 2)))).To(Equal("{2 0 4} 5/2"))
}
