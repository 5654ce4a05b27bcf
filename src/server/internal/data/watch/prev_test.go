package watch

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	. "github.com/onsi/gomega"
)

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
	read := func(stream *Stream) (frames []weak.Pointer[byte]) {
		for _, r := range available(stream) {
			for _, frame := range r.Frames {
				w.Expect(len(frame)).To(BeNumerically(">", valueBytes))
				frames = append(frames, weak.Make(&frame[0]))
			}
		}
		w.Expect(frames).To(HaveLen(keys))
		return frames
	}
	frames := read(reading)
	runtime.GC()
	kept := slices.DeleteFunc(frames, func(frame weak.Pointer[byte]) bool { return frame.Value() == nil })
	w.Expect(len(kept)).To(BeNumerically("<=", keys/4))
	read(paused)
}
