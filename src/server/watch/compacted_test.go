package watch

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
)

func TestRetriesOfACompactedWatchArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := NewWithT(t), newBench(t)
		compacted := s.put("k", "1")
		s.compact(compacted)
		stale, canceled := Options{ID: 7, Key: []byte("k"), Start: 1}, Reply{ID: 7, Canceled: true, CompactRevision: compacted}
		start := time.Now()
		for i := range promptCancels + 3 {
			stream := s.stream()
			check(t, s.watch(stream, stale))
			w.Expect(s.next(stream).Created).To(BeTrue())
			w.Expect(s.next(stream)).To(Equal(canceled))
			w.Expect(time.Since(start)).To(Equal(time.Duration(max(0, i+1-promptCancels)) * cancelDelay))
		}

		stream := s.stream()
		start = time.Now()
		for _, o := range []Options{stale, {Key: []byte("k")}} {
			check(t, s.watch(stream, o))
			w.Expect(s.next(stream).Created).To(BeTrue())
		}
		now := s.put("k", "2")
		w.Expect(s.next(stream).Frames).To(HaveLen(1))
		stream.Progress()
		w.Expect([]Reply{s.next(stream), s.next(stream)}).To(Equal([]Reply{canceled, {ID: -1, Revision: now}}))
		w.Expect(time.Since(start)).To(BeZero(), "the other watchers of the stream do not wait")
	})
}
