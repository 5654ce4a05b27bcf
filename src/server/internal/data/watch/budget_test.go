package watch

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/limits/budget"
)

const (
	testLimitBytes = 128 << 20
	// chargedBytes is a value size that exceeds what a stream may queue without asking the budget.
	chargedBytes = 32 << 10
)

// testBudget has the holds of a stream and of another client's.
type testBudget struct {
	*budget.Budget
	own, other budget.Hold
}

func (m *testBudget) used(u budget.Use) int64 { return m.Stats().UsedBytes[u] }
func (m *testBudget) exhaust()                { m.other.Sending(testLimitBytes, 0) }
func (m *testBudget) free()                   { m.other.Sent(testLimitBytes) }

// chargedStream returns a stream that counts against a budget.
func (s *bench) chargedStream() (*Stream, *testBudget) {
	stream, m := s.hub.NewStream(), &testBudget{Budget: budget.New(budget.Options{LimitBytes: testLimitBytes})}
	for _, h := range []*budget.Hold{&m.own, &m.other} {
		check(s.t, m.NewClient(nil).Begin(h, budget.Watch, nil))
	}
	stream.ChargeTo(&m.own)
	return stream, m
}

func TestWatchersAreChargedUntilTheyEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := NewWithT(t), newBench(t)
		s.compact(s.put("k", "1"))
		stream, m := s.chargedStream()
		empty := m.used(budget.Connections)
		charged := func() int64 { return (m.used(budget.Connections) - empty) / (watcherBytes + 1) }

		s.add(stream, on("k", 0), on("k", 0), on("k", 1))
		w.Expect(charged()).To(BeEquivalentTo(3))
		stream.Cancel(0, 2)
		w.Expect(charged()).To(BeEquivalentTo(2))
		time.Sleep(2 * cancelDelay)
		w.Expect(charged()).To(BeEquivalentTo(1), "the compacted one is canceled")
		check(t, s.watch(stream, on("k", 1)))
		stream.Close()
		w.Expect(m.used(budget.Connections)).To(Equal(empty))
	})
}

func TestWatcherThatTheBudgetDeniesIsRefused(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	stream, m := s.chargedStream()
	for bytes := int64(testLimitBytes); bytes > 0; {
		if !m.own.Keep(bytes) {
			bytes /= 2
		}
	}
	w.Expect(s.watch(stream, on("k", 0))).To(MatchError(errNoMemory))
	w.Expect(available(stream)).To(BeEmpty())
	w.Expect(s.hub.Counts().Watchers).To(BeZero())
}

func TestDeniedEventsWaitUntilTheQueueIsReadAndThereIsMemory(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	stream, m := s.chargedStream()
	s.add(stream, on("a", 0))
	stream.Refuse("first", 1)
	stream.Refuse("second", 1)
	m.exhaust()
	signaled(s.hub.catchUpWake)
	s.put("a", string(make([]byte, chargedBytes)))
	s.hub.dispatchRound()
	w.Expect(signaled(s.hub.catchUpWake)).To(BeTrue())
	w.Expect(stream.Lag()).To(Equal(Lag{Watchers: 1, Behind: 1, Full: true, Revisions: 1, Key: "a"}))
	w.Expect(s.hub.newSyncer().pass()).To(BeFalse(), "nothing is read that would be denied again")
	for _, last := range []bool{false, true} {
		stream.pop()
		w.Expect(signaled(s.hub.catchUpWake)).To(Equal(last))
	}

	m.free()
	s.catchUp()
	w.Expect(stream.Lag().Full).To(BeFalse())
	w.Expect(m.used(budget.WatchEvents)).To(BeNumerically(">", 0))
	w.Expect(s.revisions(stream)).To(Equal(map[int64][]int64{0: {2}}))
	m.own.Sent(0)
	w.Expect(m.used(budget.WatchEvents)).To(BeZero())
}

// The budget does not report that other clients have freed memory.
func TestStarvedStreamAsksForMemoryAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := NewWithT(t), newBench(t)
		stream, m := s.chargedStream()
		s.add(stream, on("a", 0))
		m.exhaust()
		s.put("a", string(make([]byte, chargedBytes)))
		time.Sleep(time.Second)
		w.Expect(available(stream)).To(BeEmpty())
		m.free()
		time.Sleep(2 * starvedRetry)
		synctest.Wait()
		w.Expect(s.revisions(stream)).To(Equal(map[int64][]int64{0: {2}}))
	})
}
