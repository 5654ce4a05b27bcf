package watch

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestOnlyWatchersThatWouldResumeWronglyAreNotified(t *testing.T) {
	w, s := NewWithT(t), newBench(t)
	stream := s.stream()
	watch := func(id int64, key string, start int64) {
		check(t, s.watch(stream, Options{ID: id, Key: []byte(key), Start: start}))
		s.next(stream)
		s.settle()
	}
	const compacted, afterPut, afterDelete, active, unrelated, explicit = 1, 2, 3, 4, 5, 6
	watch(compacted, "idle", s.put("d", "1"))
	watch(active, "active", 0)
	s.compact(s.put("active", "1"))
	s.next(stream)
	revision := s.put("p", "1")
	watch(afterPut, "p", 0)
	watch(unrelated, "q", 0)
	watch(explicit, "p", revision+1)
	revision = s.del("d", "")
	watch(afterDelete, "d", 0)
	s.silent(stream)

	stream.PrepareResume(t.Context())
	w.Expect([]Reply{s.next(stream), s.next(stream), s.next(stream)}).To(ConsistOf(
		Reply{ID: compacted, Revision: revision}, Reply{ID: afterPut, Revision: revision}, Reply{ID: afterDelete, Revision: revision}))
	s.silent(stream)
}
