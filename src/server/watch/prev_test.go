package watch

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func liveBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// The event of a delete is small, so a paused stream may queue thousands.
func TestQueuedEventsDoNotKeepThePreviousValuesThatOthersHaveRead(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	const keys, valueBytes = 40, 1 << 20
	for i := range keys {
		s.put(fmt.Sprint("k", i), strings.Repeat("v", valueBytes))
	}
	all := Options{Key: []byte("k"), End: []byte("l"), PrevKV: true}
	paused, reading := s.watching(all), s.watching(all)
	for i := range keys {
		s.del(fmt.Sprint("k", i), "")
		s.hub.dispatchRound()
	}
	readBytes := func(stream *Stream) (bytes int) {
		for _, r := range available(stream) {
			for _, frame := range r.Frames {
				bytes += len(frame)
			}
		}
		return bytes
	}
	before := liveBytes()
	w.Expect(readBytes(reading)).To(BeNumerically(">", keys*valueBytes))
	w.Expect(liveBytes() - before).To(BeNumerically("<", keys*valueBytes/4))
	w.Expect(readBytes(paused)).To(BeNumerically(">", keys*valueBytes))
}
