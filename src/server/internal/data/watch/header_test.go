package watch

import (
	"strings"
	"testing"
)

// A client that polls takes one response, and resumes after the revision in its header. A replay is split by the size of a step, of a
// reply and of the previous values, and when the stream is full.
func TestHeaderPromisesNoUndeliveredEvent(t *testing.T) {
	for _, prevKV := range []bool{false, true} {
		for _, valueBytes := range []int{10, 5 << 10, 300 << 10} {
			s, writes := newBench(t), min(1500, (12<<20)/valueBytes)
			first := s.put("k", "")
			for range writes {
				s.put("k", strings.Repeat("v", valueBytes))
			}
			latest := s.put("other", "")
			s.settle()
			stream := s.stream()
			check(t, s.watch(stream, Options{Key: []byte("k"), Start: first, PrevKV: prevKV}))
			s.created(stream, 0)
			for delivered := first - 1; delivered < latest-1; {
				r := s.next(stream)
				delivered += int64(len(r.Frames))
				if complete := delivered == latest-1; r.Revision < delivered || r.Revision > delivered && !complete {
					t.Fatalf("prev_kv %v, %d bytes: after the events up to revision %d, the header has %d",
						prevKV, valueBytes, delivered, r.Revision)
				}
			}
		}
	}
}
