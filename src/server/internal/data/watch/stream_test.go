package watch

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	. "github.com/onsi/gomega"
)

// eventsAt returns an event of the given size for each revision. Their frames do not decode.
func eventsAt(bytes int, revisions ...int64) []*Event {
	frame, events := make([]byte, bytes), make([]*Event, len(revisions))
	for i, revision := range revisions {
		events[i] = &Event{Revision: revision, frame: frame}
	}
	return events
}

// shape is the number of events in a reply, and the revision in its header.
type shape struct {
	events int
	header int64
}

func shapes(stream *Stream) (all []shape) {
	for _, r := range available(stream) {
		all = append(all, shape{len(r.Frames), r.Revision})
	}
	return all
}

func TestFullStreamAcceptsNoEventsUntilItIsHalfEmpty(t *testing.T) {
	const parts = 8
	for name, part := range map[string][]*Event{
		"bytes":  eventsAt(maxStreamBytes/parts, 2),
		"events": eventsAt(0, make([]int64, streamEvents/parts)...),
	} {
		w, s := NewWithT(t), newManualBench(t)
		stream := s.stream()
		for i := range parts + 1 {
			w.Expect(stream.offer(&Watcher{stream: stream}, 2, part)).To(Equal(i < parts), name)
		}
		signaled(s.hub.catchUpWake)
		for left := parts - 1; left >= 0; left-- {
			stream.pop()
			want := Counts{Streams: 1, WaitingEvents: left * len(part), WaitingBytes: left * len(part[0].frame)}
			w.Expect(s.hub.Counts()).To(Equal(want), name)
			w.Expect(stream.Lag().Full).To(Equal(left > parts/2), "%s, %d left", name, left)
			w.Expect(signaled(s.hub.catchUpWake)).To(Equal(left == parts/2), "%s, %d left", name, left)
		}
	}
}

func TestOpenStreamsShareTheMemoryForQueues(t *testing.T) {
	w, h := NewWithT(t), newManualBench(t).hub
	h.totalStreamBytes = maxStreamBytes
	defer h.NewStream().Close()
	other := h.NewStream()
	w.Expect(h.streamBytes()).To(Equal(maxStreamBytes / 2))
	other.Close()
	w.Expect(h.streamBytes()).To(Equal(maxStreamBytes))
}

func TestReplyEndsAtItsLimitInRevisionsOrBytes(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	stream := s.stream()
	watcher := &Watcher{stream: stream}
	for r := int64(2); r <= replyRevisions+2; r += 2 {
		stream.offer(watcher, r, eventsAt(1, r-1, r-1, r))
	}
	w.Expect(shapes(stream)).To(Equal([]shape{{replyRevisions / 2 * 3, replyRevisions}, {3, replyRevisions + 2}}))
	w.Expect(s.hub.Meter().Events.Load()).To(BeEquivalentTo(replyRevisions/2*3 + 3))

	for r := range int64(4) {
		stream.offer(watcher, 2001+r, eventsAt(replyBytes/2, 2001+r))
	}
	w.Expect(shapes(stream)).To(Equal([]shape{{2, 2002}, {2, 2004}}))
}

func TestPreviousValuesSplitAReplyBetweenRevisions(t *testing.T) {
	for short, want := range map[bool][]shape{
		false: {{2, 3}, {3, 5}, {1, 9}},
		true:  {{1, 2}, {1, 3}, {1, 4}, {2, 5}, {1, 9}},
	} {
		s := newManualBench(t)
		stream, m := s.chargedStream()
		events, withPrev := eventsAt(1, 2, 3, 4, 5, 5, 6), make([]byte, 1+replyBytes)
		for _, e := range events {
			e.withPrev.Store(&prevFrame{frame: withPrev})
		}
		stream.offer(&Watcher{stream: stream, prevKV: true}, 9, events)
		if short {
			m.exhaust()
		}
		NewWithT(t).Expect(shapes(stream)).To(Equal(want), "memory is short: %t", short)
	}
}

func TestHeaderDoesNotCoverRefusedEvents(t *testing.T) {
	stream := newManualBench(t).stream()
	watcher := &Watcher{stream: stream}
	stream.offer(watcher, 9, eventsAt(maxStreamBytes, 2, 3))
	stream.offer(watcher, 9, eventsAt(1, 4))
	NewWithT(t).Expect(shapes(stream)).To(Equal([]shape{{2, 3}}))
}

// Until the step is over, the header of its first events may cover those that follow.
func TestEventsOfACatchUpStepGoOutTogether(t *testing.T) {
	w, stream := NewWithT(t), newManualBench(t).stream()
	watcher := &Watcher{stream: stream, behind: true}
	for _, e := range eventsAt(1, 2, 3) {
		stream.offer(watcher, 9, []*Event{e})
		w.Expect(shapes(stream)).To(BeEmpty())
	}
	stream.release()
	w.Expect(shapes(stream)).To(Equal([]shape{{2, 9}}))
}

func TestBlockedRequestContinuesOnceAControlReplyIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, stream := NewWithT(t), newBench(t).stream()
		stream.offer(&Watcher{stream: stream}, 2, eventsAt(1, 2))
		for range streamReplies {
			stream.Refuse("", 2)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		ready := make(chan error, 1)
		go func() { ready <- stream.Ready(ctx) }()
		synctest.Wait()
		stream.pop()
		synctest.Wait()
		w.Expect(ready).To(BeEmpty(), "reading events makes no room for requests")
		stream.pop()
		w.Expect(<-ready).To(Succeed())
	})
}

// No limit counts what the buffers that are kept for reuse refer to.
func TestSentEventsAreNotKeptInMemory(t *testing.T) {
	s := newManualBench(t)
	first := s.put("a", "1")
	s.put("a", "2")
	stream := s.watching(on("a", first))
	s.catchUp()
	last := weak.Make(stream.first.events[1])
	available(stream)
	runtime.GC()
	if last.Value() != nil {
		t.Error("the event is still referenced")
	}
}
