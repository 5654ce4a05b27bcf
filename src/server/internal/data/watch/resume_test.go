package watch

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestOnlyWatchersThatWouldResumeInThePastAreNotified(t *testing.T) {
	w, s := NewWithT(t), newBench(t)
	stream := s.stream()
	watch := func(id int64, key string, start int64) {
		check(t, s.watch(stream, Options{ID: id, Key: []byte(key), Start: start}))
		s.next(stream)
		s.settle()
	}
	const idle, afterPut, active, explicit, future = 1, 2, 3, 4, 5
	watch(idle, "idle", s.put("other", "1"))
	watch(active, "p", 0)
	revision := s.put("p", "1")
	s.next(stream)
	watch(afterPut, "p", 0)
	watch(explicit, "p", revision+1)
	watch(future, "p", revision+10)
	s.silent(stream)

	stream.PrepareResume(t.Context())
	w.Expect([]Reply{s.next(stream), s.next(stream)}).To(ConsistOf(Reply{ID: idle, Revision: revision}, Reply{ID: afterPut, Revision: revision}))
	s.silent(stream)
}
