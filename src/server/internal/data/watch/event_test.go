package watch

import (
	"fmt"
	"math/rand/v2"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/mvcc"
)

func TestPreviousValuesFromEventsEqualThoseFromTheStore(t *testing.T) {
	s, random := newBench(t), rand.New(rand.NewPCG(1, 1))
	for i := range 300 {
		s.write(func(txn *mvcc.Txn) {
			for range 1 + random.IntN(2) {
				if key := fmt.Append(nil, random.IntN(2)); random.IntN(4) == 0 {
					txn.DeleteRange(key, nil)
				} else {
					txn.Put(key, fmt.Append(nil, i), 0)
				}
			}
		})
	}
	for compacted := int64(100); compacted < 110; compacted++ {
		s.compact(compacted)
		for _, filter := range []Options{{}, {NoPut: true}, {NoDelete: true}} {
			var earlier []*Event
			for _, c := range s.history {
				if (c.Tombstone && filter.NoDelete) || (!c.Tombstone && filter.NoPut) {
					continue
				}
				e := newEvent(&c)
				if got, want := e.buildWithPrev(s.store, earlier), e.buildWithPrev(s.store, nil); !e.created && string(got) != string(want) {
					t.Fatalf("revision %d, compacted at %d, %+v: got %x, want %x", c.Revision, compacted, filter, got, want)
				}
				earlier = append(earlier, e)
			}
		}
	}
}

func TestEventLacksAPreviousValueThatIsCompacted(t *testing.T) {
	s := newManualBench(t)
	s.put("a", "old")
	stream := s.watching(Options{Key: []byte("a"), PrevKV: true})
	s.compact(s.put("a", "new"))
	s.hub.dispatchRound()
	replies := available(stream)
	NewWithT(t).Expect(replies).To(HaveLen(1))
	NewWithT(t).Expect(events(t, replies[0])).To(ConsistOf(HaveField("PrevKv", BeNil())))
}

// Without its previous value, the event would look like one whose history is compacted. Another member has the value.
func TestEventWithADamagedPreviousValueIsWithheld(t *testing.T) {
	w, s := NewWithT(t), newManualBench(t)
	s.putDamaged("a")
	stream := s.watching(Options{Key: []byte("a"), PrevKV: true})
	s.hub.Publish([]mvcc.Change{{Key: []byte("a"), Revision: 3, Version: 2}})
	s.hub.dispatchRound()
	w.Expect(stream.Lag().QueuedBytes).To(BeNumerically(">", 0))
	w.Expect(available(stream)).To(BeEmpty())
}
