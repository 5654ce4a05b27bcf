package watch

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestLagNamesTheWatcherThatIsFurthestBehind(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	stream := s.watching(on("queued", 0))
	w.Expect(stream.Lag()).To(Equal(Lag{Watchers: 1}))
	for _, key := range []string{"other", "queued", "other"} {
		s.put(key, "")
	}
	s.hub.dispatchRound()
	bytes := len(newEvent(&s.history[1]).frame)
	w.Expect(stream.Lag()).To(Equal(Lag{Watchers: 1, QueuedBytes: bytes, Revisions: 2, Key: "queued"}))

	check(t, s.watch(stream, on("as far", 3)))
	check(t, s.watch(stream, on("near", 4)))
	w.Expect(stream.Lag()).To(Equal(Lag{Watchers: 3, Behind: 2, QueuedBytes: bytes, Revisions: 2, Key: "queued"}))

	s.next(stream)
	check(t, s.watch(stream, Options{Key: []byte("far"), End: []byte("fas"), Start: 2}))
	w.Expect(stream.Lag()).To(Equal(Lag{Watchers: 4, Behind: 3, Revisions: 3, Key: "far"}))
}
