package watch

import (
	"slices"
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func (s *bench) observeLog() *observer.ObservedLogs {
	core, lines := observer.New(zap.InfoLevel)
	s.hub.logger = zap.New(core)
	return lines
}

// fillMemory dispatches n changes, of which the first so many are to the key "a". They start at revision 2.
func (s *bench) fillMemory(n, toA int) {
	s.watching(on("unchanged", 0))
	for i := range n {
		key := "other"
		if i < toA {
			key = "a"
		}
		s.put(key, "")
	}
	s.hub.dispatchRound()
}

func TestCompactionCancelsOnlyTheWatchersThatItOvertakes(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	lines := s.observeLog()
	for range 3 {
		s.put("a", "")
	}
	overtaken, spared := s.watching(on("a", 2)), s.watching(on("a", 3), on("a", 4))
	s.compact(3)
	s.catchUp()
	w.Expect(available(overtaken)).To(Equal([]Reply{{ID: 0, Canceled: true, CompactRevision: 3}}))
	w.Expect(s.revisions(spared)).To(Equal(map[int64][]int64{0: {3, 4}, 1: {4}}))
	w.Expect(s.hub.Counts()).To(Equal(Counts{Streams: 2, Watchers: 2}))
	w.Expect(lines.All()).To(BeEmpty())
	s.hub.Detach() // no lock is left held
}

func TestPassEndsQuietlyIfTheStoreIsDetached(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	lines := s.observeLog()
	stream := s.watching(on("a", s.put("a", "1")))
	passes := s.hub.newSyncer()
	passes.plan()
	s.hub.Detach()
	err := passes.stepFromStore(new(matchCounts))
	passes.finish()
	w.Expect(err).To(MatchError(errDetached))
	w.Expect(s.hub.handleReadError(err)).To(BeFalse())
	s.hub.cancelCompacted()
	w.Expect(lines.All()).To(BeEmpty())

	s.hub.Attach(s.store)
	s.catchUp()
	w.Expect(s.revisions(stream)).To(Equal(map[int64][]int64{0: {2}}))
}

func TestWatcherDoesNotSkipDamagedHistory(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	lines := s.observeLog()
	s.put("a", "1")
	stream := s.watching(on("a", s.putDamaged("a")))
	w.Expect(s.hub.newSyncer().pass()).To(BeFalse(), "the read is not repeated at once")
	stream.Progress()
	w.Expect(available(stream)).To(BeEmpty())
	w.Expect(lines.All()).To(ConsistOf(And(HaveField("Level", zap.ErrorLevel), HaveField("Message", ContainSubstring("may be damaged")))))
}

func TestCanceledWatchersLeaveTheOthersToCatchUp(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	stream := s.watching(slices.Repeat([]Options{on("a", s.put("a", "1"))}, 5)...)
	for _, id := range []int64{1, 4, 0} {
		stream.Cancel(id, 2)
	}
	w.Expect(available(stream)).To(HaveLen(3))
	s.catchUp()
	w.Expect(s.revisions(stream)).To(Equal(map[int64][]int64{2: {2}, 3: {2}}))
	w.Expect(s.hub.lagging).To(BeEmpty())
}

// A step from memory blocks the dispatcher.
func TestStepFromMemoryEndsAtItsLimitInBatchesOrVisits(t *testing.T) {
	const changes = recentPerStep + 10
	w, s := NewWithT(t), newManualBench(t)
	s.fillMemory(changes, changes)
	for watchers, perStep := range map[int]int{1: recentPerStep, 128: visitsPerStep / 128} {
		stream := s.watching(append([]Options{on("a", 2)}, bystanders(watchers-1, 2)...)...)
		s.hub.newSyncer().pass()
		w.Expect(s.revisions(stream)[0]).To(HaveLen(perStep))
		s.catchUp()
		w.Expect(s.revisions(stream)[0]).To(HaveLen(changes - perStep))
	}
}

func TestPassEndsEarlyIfMostWatchersRefuseTheirEvents(t *testing.T) {
	for refusing, endsEarly := range map[int]bool{1: false, 2: true} {
		s := newManualBench(t)
		s.fillMemory(recentPerStep+1, 1)
		idle := s.watching(slices.Repeat([]Options{on("idle", 2)}, watchersPerStep)...) // enough for two steps
		crowded := s.watching(slices.Repeat([]Options{on("a", 2)}, 1+refusing)...)
		crowded.offer(&Watcher{stream: crowded}, 1, eventsAt(0, make([]int64, streamEvents-1)...)) // one more event fits
		s.hub.newSyncer().pass()
		if behind := idle.Lag().Behind; (behind > 0) != endsEarly {
			t.Errorf("one watcher takes its event and %d refuse theirs: %d others are still behind", refusing, behind)
		}
	}
}

func TestOldestAndNewestWatcherTakeTurnsIfNoneIsInMemory(t *testing.T) {
	passes := syncer{hub: new(Hub)}
	var starts []int64
	for range 4 {
		starts = append(starts, passes.pickStart([]*Watcher{{next: 5}, {next: 9}, {next: 2}}))
	}
	NewWithT(t).Expect(starts).To(Equal([]int64{2, 9, 2, 9}))
}
