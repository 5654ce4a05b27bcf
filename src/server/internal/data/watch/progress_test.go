package watch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
)

func TestProgressIsReportedOnlyIfEveryWatcherHasReachedIt(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	past, stream := s.put("other", ""), s.stream()
	progress := func() []Reply {
		available(stream)
		stream.Progress()
		return available(stream)
	}
	w.Expect(progress()).To(BeEmpty(), "no watchers")
	s.add(stream, on("a", past))
	w.Expect(progress()).To(BeEmpty(), "an unsynced watcher")
	s.catchUp()
	w.Expect(progress()).To(Equal([]Reply{{ID: -1, Revision: past}}))

	s.add(stream, on("a", past+100), on("a", past+1))
	now := s.put("other", "")
	s.hub.dispatchRound()
	w.Expect(progress()).To(BeEmpty(), "one watcher still starts in the future")
	stream.Cancel(1, now)
	w.Expect(progress()).To(Equal([]Reply{{ID: -1, Revision: now}}))
}

// The dispatcher may have taken its wake-up for the last change already.
func TestDeferredProgressRequestsStartOneRound(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	stream := s.watching(on("a", 0))
	s.put("other", "")
	signaled(s.hub.inbox.wake)
	stream.Progress()
	stream.Progress()
	w.Expect(signaled(s.hub.inbox.wake)).To(BeTrue())
	w.Expect(s.hub.asking).To(HaveLen(1), "a client's requests take no memory while they wait")
	s.hub.dispatchRound()
	w.Expect(available(stream)).To(HaveLen(2))

	s.hub.directVisits = directVisits
	s.put("a", "1")
	w.Expect(s.revisions(stream)).To(HaveLen(1), "changes no longer wait for a round")
}

func TestIdleWatcherIsNotifiedAtEachTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := NewWithT(t), newBench(t)
		idle := Options{Key: []byte("a"), Progress: true}
		own, given := s.watching(idle), s.watching(idle)
		for _, stream := range []*Stream{own, given} {
			var ticks <-chan time.Time
			if stream == own {
				stream.TickEvery(time.Second)
			} else {
				ticks = time.Tick(time.Second)
			}
			for range 3 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				start := time.Now()
				w.Expect(stream.Next(ctx, ticks)).To(Equal(Reply{ID: 0, Revision: 1}))
				w.Expect(time.Since(start)).To(Equal(time.Second))
				cancel()
			}
		}
	})
}

func TestTicksEndWithTheStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, stream := NewWithT(t), newBench(t).hub.NewStream()
		stream.TickEvery(time.Second)
		stream.Close()
		timer := stream.progress.timer
		w.Expect(timer.Reset(time.Second)).To(BeFalse(), "Close stops the timer")
		time.Sleep(1500 * time.Millisecond)
		w.Expect(timer.Stop()).To(BeFalse(), "a tick that races with Close is the last")
	})
}
