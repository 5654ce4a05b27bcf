package wal

import (
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs/vfstest"
)

// restart closes the log and opens it from its newest valid mark, as a member does.
func restart(t *testing.T, w *WAL) (*WAL, string) {
	t.Helper()
	must(t, w.Close())
	marks, err := Marks(w.dir, w.options)
	must(t, err)
	w, c, err := Open(w.dir, marks[len(marks)-1], w.options)
	must(t, err)
	t.Cleanup(func() { _ = w.Close() })
	return w, summary(c)
}

// A member that crashes between the record of a received snapshot and the hard state that commits it continues its old log.
func TestEntriesAfterAnUncommittedSnapshot(t *testing.T) {
	for name, tt := range map[string]struct {
		last    uint64 // of the old log
		orphans bool   // entries that follow the snapshot reached the disk
		want    string
	}{
		"short log":                   {2, false, "{1 1 2} 1/1 2/1"},
		"short log and orphans":       {2, true, "{1 1 2} 1/1 2/1"},
		"conflicting log":             {6, false, "{1 1 2} 1/1 2/1 3/1 4/1 5/1 6/1"},
		"conflicting log and orphans": {6, true, "{1 1 2} 1/1 2/1 3/1 4/1 5/1 6/1"},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			w := create(t, vfstest.NewMem(), Options{})
			must(t, w.Append(state(1, 1, 2), entries(1, tt.last, 1)), w.AppendSnapshot(mark(5, 3)))
			if tt.orphans {
				must(t, w.Append(nil, entries(6, 7, 3)))
			}
			w, got := restart(t, w)
			g.Expect(got).To(Equal(tt.want))

			must(t, w.Append(state(4, 1, 3), entries(3, 4, 3)))
			w, got = restart(t, w)
			g.Expect(got).To(Equal("{4 1 3} 1/1 2/1 3/3 4/3"))

			must(t, w.Append(state(4, 1, 4), entries(5, 5, 3)), w.Append(nil, entries(6, 6, 4)))
			w, got = restart(t, w)
			g.Expect(got).To(Equal("{4 1 4} 1/1 2/1 3/3 4/3 5/3 6/4"))

			must(t, w.Append(state(4, 1, 6), nil))
			_, got = restart(t, w)
			g.Expect(got).To(Equal("{4 1 6} 6/4"), "the mark is committed now")
			g.Expect(summary(read(t, w.options.FS, Mark{}))).To(Equal("{4 1 6} 1/1 2/1 3/3 4/3 5/3 6/4"))
		})
	}
}

func TestLogReachesAnOldMarkInALaterSegment(t *testing.T) {
	w := create(t, vfstest.NewMem(), Options{SegmentBytes: 300})
	must(t, w.Append(state(1, 1, 2), entries(1, 2, 1)), w.AppendSnapshot(mark(30, 1)))
	w, _ = restart(t, w)
	for i := uint64(3); i <= 31; i++ {
		must(t, w.Append(state(1, 1, i), entries(i, i, 1)), w.Sync())
	}
	w, got := restart(t, w)
	g := NewWithT(t)
	g.Expect(got).To(Equal("{1 1 31} 31/1"))
	g.Expect(summary(read(t, w.options.FS, mark(30, 1)))).To(Equal(got))
	_, err := Purge(w.dir, segmentSuffix, 1, w.options)
	must(t, err)
	_, got = restart(t, w)
	g.Expect(got).To(Equal("{1 1 31} 31/1"), "the segment with the mark was not purged")
}
