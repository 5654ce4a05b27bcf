package budget

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
)

// queue queues events that no other stream shares.
func (c *testCall) queue(bytes int64, live bool) bool { return c.Queue(new(Events), bytes, nil, live) }

func newShared(bytes int64) *Shared { return &Shared{Bytes: bytes} }

// send queues a live event and hands it to the transport. It reports whether the event is granted.
func (c *testCall) send(s *Shared) bool {
	var e Events
	bytes := s.Bytes
	if !c.Queue(&e, bytes, []*Shared{s}, true) {
		return false
	}
	c.Dequeue(&e)
	c.Sending(bytes, 0)
	c.HandedOver()
	return true
}

func newWatchers(t *testing.T, b *Budget, n int) (all []*testCall) {
	for range n {
		all = append(all, begin(t, b.NewClient(nil), Watch))
	}
	return all
}

func eventBytes(b *Budget) int64 { return b.Stats().UsedBytes[WatchEvents] }

// resetsWhile returns how many calls are reset in the time that it takes, while each runs once a second.
func resetsWhile(b *Budget, each func()) uint64 {
	before := b.Stats().Reset
	for range 2 * shortSweeps {
		each()
		b.sweep(time.Now())
	}
	return b.Stats().Reset - before
}

func TestSharedEventCountsOnceUntilItsLastStreamHasSentIt(t *testing.T) {
	b, w := New(Options{LimitBytes: 256 * mib}), NewWithT(t)
	event, watchers := newShared(mib), newWatchers(t, b, 1000)
	for _, call := range watchers {
		w.Expect(call.send(event)).To(BeTrue())
	}
	w.Expect(eventBytes(b)).To(BeEquivalentTo(mib))
	for _, call := range watchers[2:] {
		call.Sent(mib)
	}
	watchers[1].Release() // its connection is closed
	watchers[0].Sent(mib / 2)
	w.Expect(eventBytes(b)).To(BeEquivalentTo(mib))
	watchers[0].Sent(mib / 2)
	w.Expect(eventBytes(b)).To(BeZero())
}

func TestStreamPaysForItsReferencesToSharedEventsUntilTheyAreSent(t *testing.T) {
	const streams, events, frameBytes, referenceBytes = 100, 1000, 1000, 64
	b, w := New(Options{LimitBytes: 256 * mib}), NewWithT(t)
	var shared []*Shared
	for range events {
		shared = append(shared, newShared(frameBytes))
	}
	watchers := newWatchers(t, b, streams)
	for _, call := range watchers {
		var e Events
		w.Expect(call.Queue(&e, events*(frameBytes+referenceBytes), shared, false)).To(BeTrue())
		queued := eventBytes(b)
		call.Dequeue(&e)
		call.Sending(events*frameBytes, 0)
		call.HandedOver()
		call.Sent(frameBytes) // the client reads one event, and then stops
		w.Expect(eventBytes(b)).To(Equal(queued))
	}
	w.Expect(eventBytes(b)).To(BeNumerically(">", streams*events*referenceBytes/2))
	for _, call := range watchers {
		call.Sent((events - 1) * frameBytes)
	}
	w.Expect(eventBytes(b)).To(BeZero())
}

func TestIdleStreamKeepsNoChargeIfTheTransportFinishesFirst(t *testing.T) {
	const events, frameBytes = 1000, 1000
	b, w := New(Options{LimitBytes: 256 * mib}), NewWithT(t)
	var shared []*Shared
	for range events {
		shared = append(shared, newShared(frameBytes))
	}
	call, e := newWatchers(t, b, 1)[0], new(Events)
	w.Expect(call.Queue(e, events*(frameBytes+ReferenceBytes), shared, false)).To(BeTrue())
	call.Dequeue(e)
	call.Sending(events*frameBytes, 0)
	call.Sent(events * frameBytes)
	call.HandedOver()
	w.Expect(eventBytes(b)).To(BeZero())
}

func TestPreviousValueOfASharedEventCountsOnce(t *testing.T) {
	b, w := New(Options{LimitBytes: 256 * mib}), NewWithT(t)
	event, watchers, queued := newShared(mib), newWatchers(t, b, 10), make([]Events, 10)
	for i, call := range watchers {
		w.Expect(call.Queue(&queued[i], mib, []*Shared{event}, true)).To(BeTrue())
	}
	withPrevious := newShared(2 * mib)
	for i, call := range watchers {
		call.Dequeue(&queued[i])
		call.Share([]*Shared{withPrevious})
		call.Sending(2*mib, 0)
	}
	w.Expect(eventBytes(b)).To(BeEquivalentTo(3 * mib))
}

func TestCopiedEventCountsForEachStream(t *testing.T) {
	b, w := New(Options{LimitBytes: 256 * mib}), NewWithT(t)
	event := newShared(mib)
	for _, call := range newWatchers(t, b, 10) {
		call.CopyEvents()
		w.Expect(call.send(event)).To(BeTrue())
	}
	w.Expect(eventBytes(b)).To(BeNumerically("~", 20*mib, mib))
}

func TestBacklogsStayWithinTheirShareAndResetNobody(t *testing.T) {
	b, w := New(Options{LimitBytes: 1024 * mib}), NewWithT(t)
	paused := newWatchers(t, b, 30)
	for _, call := range paused {
		call.send(newShared(mib))
	}
	w.Expect(resetsWhile(b, func() {
		for _, call := range paused {
			for call.queue(mib, true) {
			}
		}
	})).To(BeZero())
	w.Expect(eventBytes(b)).To(BeNumerically("~", 61*mib, mib))
	busy := begin(t, b.NewClient(nil), Watch)
	w.Expect(busy.queue(100<<10, true)).To(BeTrue())
	w.Expect(busy.queue(100<<10, true)).To(BeTrue(), "a short backlog has the other half")
}

func TestPausedWatchersAreResetOnlyOnceMostMemoryIsInUse(t *testing.T) {
	b, w := New(Options{LimitBytes: 1024 * mib}), NewWithT(t)
	pause := func(n int) {
		for _, call := range newWatchers(t, b, n) {
			w.Expect(call.send(newShared(mib))).To(BeTrue())
		}
	}
	reader := begin(t, b.NewClient(nil), Watch)
	pause(512)
	w.Expect(resetsWhile(b, func() { w.Expect(reader.HasRoom(mib)).To(BeTrue()) })).To(BeZero())
	pause(100)
	w.Expect(resetsWhile(b, func() {})).To(BeZero(), "nobody needs their memory")
	w.Expect(begin(t, b.NewClient(nil), Watch).queue(mib, true)).To(BeTrue(), "a watcher that keeps up comes first")
	w.Expect(resetsWhile(b, func() { reader.HasRoom(mib) })).To(BeEquivalentTo(612))
}

func TestLargeResponseWaitsForTheMemoryOfWatchers(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		paused := newWatchers(t, b, 400)
		for _, call := range paused {
			call.send(newShared(mib))
		}
		_, waiting := reserving(t, b.NewClient(nil), 400*mib)
		w.Expect(waiting).NotTo(Receive())
		for _, call := range paused[:100] {
			call.Sent(mib)
		}
		synctest.Wait()
		w.Expect(waiting).To(Receive(BeNil()))
	})
}

func TestRevisionOfAnySizeGetsThroughOneAtATime(t *testing.T) {
	b, w := New(Options{LimitBytes: 128 * mib}), NewWithT(t)
	first, second := begin(t, b.NewClient(nil), Watch), begin(t, b.NewClient(nil), Watch)
	w.Expect(first.queue(100*mib, false)).To(BeTrue())
	w.Expect(second.queue(100*mib, false)).To(BeFalse())
	first.End()
	w.Expect(second.queue(100*mib, false)).To(BeTrue())
}
