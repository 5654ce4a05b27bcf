package watch

import (
	"slices"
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
		for i := range 3 {
			stream := s.stream()
			check(t, s.watch(stream, stale))
			w.Expect(s.next(stream).Created).To(BeTrue())
			w.Expect(s.next(stream)).To(Equal(canceled))
			w.Expect(time.Since(start)).To(Equal(time.Duration(i+1) * cancelDelay))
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

func TestDelayedCancellationComesOnceAndBeforeItsIDIsReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := NewWithT(t), newBench(t)
		compacted := s.put("k", "1")
		s.compact(compacted)
		canceled := func(id int64) Reply { return Reply{ID: id, Canceled: true, CompactRevision: compacted} }
		stream := s.watching(slices.Repeat([]Options{on("k", 1)}, 2)...)
		w.Expect(available(stream)).To(BeEmpty())

		check(t, s.watch(stream, Options{ID: 1, Key: []byte("k")}))
		w.Expect(available(stream)).To(Equal([]Reply{canceled(0), canceled(1), {ID: 1, Created: true, Revision: compacted}}))
		time.Sleep(2 * cancelDelay)
		w.Expect(available(stream)).To(BeEmpty(), "the new watcher lives on")
	})
}
