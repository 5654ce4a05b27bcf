package watch

import (
	"slices"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/mvcc"
)

// Events that were sent while a snapshot replaced the store used to lose their previous values (simulator seed 2636050581).
func TestPreviousValuesWaitForTheStore(t *testing.T) {
	h, e := new(Hub), &entry{w: &Watcher{prevKV: true}}
	h.Detach()
	stream := &Stream{hub: h}
	_, o := stream.reply(e, 0)
	h.Detach() // has no effect
	h.Attach(new(mvcc.Store))
	select {
	case <-o.store:
	default:
		t.Fatal("the reply did not wait, or Attach did not wake it")
	}
	if _, o := stream.reply(e, 0); o.store != nil {
		t.Error("the reply waits although there is a store")
	}
}

// A stream outlives a member that stops. It used to read previous values from the closed database (simulator seed 9063).
func TestPreviousValuesAreNotReadAfterClose(t *testing.T) {
	s := newBench(t)
	stream := s.stream()
	s.put("key", "old")
	check(t, s.watch(stream, Options{Key: []byte("key"), PrevKV: true}))
	s.next(stream)
	s.put("key", "new")
	s.settle()

	s.hub.Close()
	if r, o := stream.reply(stream.pop(), 0); o.store == nil {
		t.Errorf("the closed hub read the store, and replied with %d events", len(r.Frames))
	}
}

func TestEventsWithoutPreviousValuesDoNotWaitForTheStore(t *testing.T) {
	s := newManualBench(t)
	stream := s.watching(on("a", 0))
	s.put("a", "1")
	s.hub.dispatchRound()
	s.hub.Detach()
	NewWithT(t).Expect(s.revisions(stream)).To(Equal(map[int64][]int64{0: {2}}))
}

func TestWatchersResumeInTheStoreOfASnapshot(t *testing.T) {
	for _, n := range []struct{ synced, unsynced int }{{1, 2}, {2, 1}} {
		w, s := NewWithT(t), newManualBench(t)
		synced := s.watching(slices.Repeat([]Options{on("a", 0)}, n.synced)...)
		s.put("other", "")
		seen := s.put("other", "")
		s.hub.dispatchRound()
		unsynced := s.watching(slices.Repeat([]Options{on("a", seen)}, n.unsynced)...)
		s.compact(seen) // the synced watchers need nothing before it
		s.put("a", "in the inbox")

		s.hub.Detach()
		late := s.watching(on("a", 4))
		w.Expect(s.hub.Counts()).To(Equal(Counts{Streams: 3, Watchers: 4, Behind: 4}))
		w.Expect(s.hub.newSyncer().plan()).To(BeZero(), "there is nothing to read from")
		txn := s.store.Begin()
		txn.Put([]byte("a"), []byte("only in the snapshot"), 0)
		txn.End()
		s.commit()
		signaled(s.hub.catchUpWake)

		s.hub.Attach(s.store)
		w.Expect(signaled(s.hub.catchUpWake)).To(BeTrue())
		s.catchUp()
		for stream, watchers := range map[*Stream]int{synced: n.synced, unsynced: n.unsynced, late: 1} {
			w.Expect(s.revisions(stream)).To(And(HaveLen(watchers), HaveEach([]int64{4, 5})))
			stream.Progress()
			w.Expect(available(stream)).To(Equal([]Reply{{ID: -1, Revision: 5}}))
		}
	}
}
