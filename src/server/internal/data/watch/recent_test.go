package watch

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestChangesThatOverflowTheInboxAreReadFromTheStore(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	stream := s.watching(on("a", 0))
	s.put("a", "v")
	size := s.hub.Counts().InboxBytes
	s.hub.dispatchRound()
	s.hub.LimitBuffer(int64(2 * size))
	for _, changes := range []int{1, 2, 3, 0, 0} {
		s.put("a", "v")
		w.Expect(s.hub.Counts().InboxBytes).To(Equal(changes*size), "one change may exceed the limit, and then all are dropped")
	}
	signaled(s.hub.catchUpWake)
	s.hub.dispatchRound()
	w.Expect(signaled(s.hub.catchUpWake)).To(BeTrue())
	s.catchUp()
	w.Expect(s.revisions(stream)).To(Equal(map[int64][]int64{0: {2, 3, 4, 5, 6, 7}}))
	stream.Progress()
	w.Expect(available(stream)).To(Equal([]Reply{{ID: -1, Revision: 7}}))

	s.put("a", "v")
	s.hub.dispatchRound()
	w.Expect(s.revisions(stream)).To(Equal(map[int64][]int64{0: {8}}), "the inbox works again")
}

func TestRecentKeepsTheNewestBatchesWithinItsLimits(t *testing.T) {
	for name, c := range map[string]struct{ bytes, kept int }{
		"small":     {1, recentBatches},
		"large":     {recentBytes / 4, 4},
		"oversized": {recentBytes + 1, 1},
	} {
		const last = recentBatches + 10
		var r recent
		for revision := range int64(last) {
			r.add(&batch{revision: revision + 1, bytes: c.bytes})
		}
		oldest := int64(last - c.kept + 1)
		if batches, ok := r.from(oldest, last); !ok || len(batches) != c.kept || r.covers(oldest-1) {
			t.Errorf("%s: %d batches are kept, want %d", name, len(r.batches), c.kept)
		}
	}
}
