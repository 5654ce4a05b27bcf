package wal

import (
	"context"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs/vfstest"
)

func unpaced(int) error { return nil }

// TestScrubAndHeal damages each segment of an open log, and leaves the damage behind with a new segment and a mark.
func TestScrubAndHeal(t *testing.T) {
	for i := range 2 {
		g := NewWithT(t)
		mem, w, segments := zerosLog(t)
		must(t, w.Scrub(unpaced))
		g.Expect(w.Scrub(func(int) error { return context.Canceled })).To(Equal(context.Canceled))
		overwrite(t, mem, segments[i].path, 0, make([]byte, 4096))
		g.Expect(damage.As(w.Scrub(unpaced))).To(HaveField("Path", segments[i].path))

		first, err := w.Cut()
		must(t, err, w.AppendSnapshot(mark(first-1, 1)), w.Append(state(1, 1, first-1), entries(first, first+1, 1)))
		g.Expect(w.Obsolete(first)).To(BeEmpty(), "the mark is too old")
		must(t, w.AppendSnapshot(mark(first, 1)))
		g.Expect(w.Obsolete(first)).To(BeEmpty(), "the mark is not committed")
		g.Expect(w.Marked(first)).To(BeFalse())
		must(t, w.Append(state(1, 1, first), nil))
		g.Expect(w.Obsolete(first)).To(Equal([]string{segments[0].path, segments[1].path}))
		must(t, mem.Remove(segments[0].path), mem.Remove(segments[1].path), mem.SyncDir("/member/wal"), w.CheckFiles(), w.Scrub(unpaced))
		g.Expect(w.Marked(first)).To(BeTrue(), "also once the segments are purged")
		g.Expect(summary(read(t, mem.PowerCut(nil), mark(first, 1)))).To(Equal("{1 1 25} 26/1"))
	}
}

// TestScrubWhileWriting: appends, new segments and purges during a pass are not damage.
func TestScrubWhileWriting(t *testing.T) {
	mem := vfstest.NewMem()
	o := Options{FS: mem, SegmentBytes: 400}
	w := filled(t, mem, 20)
	defer w.Close()
	for range 5 {
		must(t, w.Scrub(func(int) error {
			for range 3 {
				must(t, w.Sync(), w.Append(nil, entries(w.last+1, w.last+7, 9)), w.Release(w.last))
			}
			_, err := Purge("/member/wal", segmentSuffix, 5, o)
			return err
		}))
	}
}

// A local snapshot may finish after a newer one has arrived from the leader.
func TestOlderMarkDoesNotHideANewerOne(t *testing.T) {
	w := filled(t, vfstest.NewMem(), 20)
	defer w.Close()
	last := w.last
	must(t, w.Append(state(w.state.term, 1, last), nil), w.AppendSnapshot(mark(last, 1)), w.AppendSnapshot(mark(last-1, 1)))
	NewWithT(t).Expect(w.Marked(last)).To(BeTrue())
}

func TestScrubListsAgainBeforeItReportsAMissingSegment(t *testing.T) {
	mem := vfstest.NewMem()
	disk := newStrictFS(t, mem)
	w := filled(t, disk, 20)
	defer w.Close()
	segments, err := listSegments(w.dir, mem)
	must(t, err, mem.Remove(segments[1].path))
	NewWithT(t).Expect(w.Scrub(unpaced)).To(MatchError(ErrMissingSegment))
	disk.Add(vfstest.Rule{Op: vfstest.OpReadDir, Skip: 1, Times: 1, Do: func() { must(t, mem.Remove(segments[0].path)) }})
	must(t, w.Scrub(unpaced))
}

func TestScrubReadsLittleAtATime(t *testing.T) {
	w := create(t, vfstest.NewMem(), Options{SegmentBytes: 4096})
	defer w.Close()
	largest := 0
	must(t, appendBytes(w, 3*scrubReadBytes), w.Sync(), w.Scrub(func(bytes int) error {
		largest = max(largest, bytes)
		return nil
	}))
	NewWithT(t).Expect(largest).To(Equal(scrubReadBytes))
}

func TestCutOfAFailedLogChangesNothing(t *testing.T) {
	g, w := NewWithT(t), create(t, vfstest.NewMem(), Options{SegmentBytes: 4096})
	failure := w.Append(nil, entries(2, 2, 1))
	_, err := w.Cut()
	g.Expect(err).To(MatchError(failure))
	g.Expect(w.Close()).To(MatchError(failure))
	g.Expect(listSegments(w.dir, w.options.FS)).To(HaveLen(1))
}
