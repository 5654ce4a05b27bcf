package watch

import (
	"slices"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/mvcc"
)

// newManualBench returns a bench without the hub's goroutines. The test runs their steps.
func newManualBench(t *testing.T) *bench {
	s := newBench(t)
	s.hub.stop()
	s.hub.loops.Wait()
	s.hub.ctx, s.hub.directVisits = t.Context(), 0
	return s
}

// catchUp runs passes until no watcher can make progress.
func (s *bench) catchUp() {
	s.t.Helper()
	passes := s.hub.newSyncer()
	for passes.pass() {
		if passes.passes > 100 {
			s.t.Fatal("catch-up does not end")
		}
	}
}

// batchOf returns a batch that changes the key "a" so many times, and counts as the given size.
func batchOf(revision int64, changes, bytes int) batch {
	return batch{revision: revision, changes: slices.Repeat([]mvcc.Change{{Key: []byte("a"), Revision: revision}}, changes), bytes: bytes}
}

// bystanders returns watchers that every put of the key "a" visits, and that get no events.
func bystanders(n int, start int64) []Options {
	return slices.Repeat([]Options{{Key: []byte("a"), Start: start, NoPut: true}}, n)
}

func TestUndispatchedChangesShareAResponseAndPrecedeProgress(t *testing.T) {
	s := newManualBench(t)
	stream := s.stream()
	check(t, s.watch(stream, Options{Key: []byte("a")}))
	s.created(stream, 0)

	s.put("a", "1")
	s.put("a", "2")
	last := s.put("b", "unseen")
	stream.Progress()
	stream.Progress()
	s.hub.dispatchRound()
	if r := s.expect(stream, "PUT a=1 @2", "PUT a=2 @3"); r.Revision != 3 {
		t.Errorf("the header has revision %d, want 3", r.Revision)
	}
	for range 2 {
		if r := s.expect(stream); r.ID != -1 || r.Revision != last {
			t.Errorf("got %+v, want progress to revision %d", r, last)
		}
	}
	s.silent(stream)
}

// etcd's client resumes a watch after the last progress notification. A revision that is too low would repeat events.
func TestProgressNeverGoesBackwards(t *testing.T) {
	for name, getAhead := range map[string]func(s *bench, stream *Stream){
		"a watcher that starts at the current revision": func(s *bench, stream *Stream) {
			check(s.t, s.watch(stream, Options{Key: []byte("a"), Progress: true}))
			s.created(stream, 0)
		},
		"a watcher that catches up from the store": func(s *bench, stream *Stream) {
			check(s.t, s.watch(stream, Options{Key: []byte("a"), Progress: true, Start: 1}))
			s.created(stream, 0)
			s.hub.newSyncer().pass()
			s.expect(stream, "PUT a=1 @2", "PUT a=2 @3")
			stream.Tick() // the next tick finds it idle
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newManualBench(t)
			check(t, s.watch(s.stream(), Options{Key: []byte("other")}))
			s.put("a", "1")
			txn := s.store.Begin()
			txn.Put([]byte("a"), []byte("2"), 0)
			unpublished := txn.End()
			stream := s.stream()
			getAhead(s, stream)

			stream.Tick()
			stream.Progress()
			s.hub.dispatchRound()
			if e := stream.pop(); e != nil {
				t.Fatalf("got %+v, although the client knows revision 3", e.control)
			}
			s.hub.Publish(unpublished)
			s.hub.dispatchRound()
			if r := s.expect(stream); r.ID != -1 || r.Revision != 3 {
				t.Errorf("got %+v, want progress to revision 3", r)
			}
			stream.Tick()
			if r := s.expect(stream); r.ID != 0 || r.Revision != 3 {
				t.Errorf("got %+v, want a notification of revision 3", r)
			}
		})
	}
}

func TestPublishDispatchesOnlyWhatIsNextAndCheap(t *testing.T) {
	s := newManualBench(t)
	s.hub.directVisits = directVisits
	stream := s.stream()
	check(t, s.watch(stream, Options{Key: []byte("a")}))
	s.created(stream, 0)
	s.put("a", "1")
	s.expect(stream, "PUT a=1 @2")
	if n := s.hub.Counts().InboxBytes; n != 0 {
		t.Errorf("the inbox holds %d bytes of a change that was dispatched", n)
	}

	s.put("large", string(make([]byte, groupBytes)))
	s.put("a", "2")
	if stream.pop() != nil {
		t.Fatal("a change passed one in the inbox")
	}
	s.hub.dispatchRound()
	s.expect(stream, "PUT a=2 @4")
}

func TestLimitsOfADirectDispatch(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	s.hub.directVisits = 6
	s.watching(bystanders(2, 0)...)
	w.Expect(s.hub.dispatchDirectly(batchOf(2, 1, groupBytes+1))).To(BeFalse(), "too large")
	w.Expect(s.hub.dispatchDirectly(batchOf(2, 3, 1))).To(BeFalse(), "too many visits")
	w.Expect(s.hub.dispatchDirectly(batchOf(2, 2, groupBytes))).To(BeTrue())
}

// The dispatcher holds the lock of the hub for a whole group.
func TestGroupEndsAtItsLimitInBytesOrVisits(t *testing.T) {
	const watchers = 256
	for name, half := range map[string]struct{ changes, bytes int }{
		"bytes":  {1, groupBytes / 2},
		"visits": {groupVisits / 2 / watchers, 0},
	} {
		s := newManualBench(t)
		s.watching(bystanders(watchers, 0)...)
		var batches []batch
		for revision := range int64(4) {
			batches = append(batches, batchOf(2+revision, half.changes, half.bytes))
		}
		if rest := s.hub.dispatchGroup(batches); len(rest) != 2 || s.hub.dispatched != 3 {
			t.Errorf("%s: %d batches are left after revision %d, want 2 after revision 3", name, len(rest), s.hub.dispatched)
		}
	}
}

func TestWatchersShareOneEncodingOfAnEvent(t *testing.T) {
	s := newManualBench(t)
	one, other := s.watching(on("a", 0)), s.watching(on("a", 0))
	s.put("a", "1")
	s.hub.dispatchRound()
	if one.pop().events[0] != other.pop().events[0] {
		t.Error("each watcher has its own copy")
	}
}

func TestRevisionThatFillsAStreamIsNotSplit(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	s.hub.totalStreamBytes = minStreamBytes
	stream := s.watching(Options{Key: []byte("a"), End: []byte("c")})
	s.write(func(txn *mvcc.Txn) {
		txn.Put([]byte("a"), make([]byte, minStreamBytes), 0)
		txn.Put([]byte("b"), nil, 0)
	})
	s.hub.dispatchRound()
	w.Expect(s.revisions(stream)).To(Equal(map[int64][]int64{0: {2, 2}}))
}

// A watcher that was idle for long has missed nothing before the event that its full stream refuses.
func TestWatcherOfAFullStreamResumesAtTheRefusedEvent(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	s.hub.totalStreamBytes = minStreamBytes
	stream := s.watching(on("large", 0), on("idle", 0))
	s.put("large", string(make([]byte, minStreamBytes)))
	refused := s.put("idle", "1")
	s.put("other", string(make([]byte, recentBytes))) // displaces the others from memory
	s.hub.dispatchRound()
	s.compact(refused)
	w.Expect(s.hub.newSyncer().pass()).To(BeFalse(), "nothing is read for a full stream")
	w.Expect(s.revisions(stream)).To(Equal(map[int64][]int64{0: {2}}))
	s.catchUp()
	w.Expect(s.revisions(stream)).To(Equal(map[int64][]int64{1: {refused}}))
}
