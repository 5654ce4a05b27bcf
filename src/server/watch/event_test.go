package watch

import (
	"fmt"
	"math/rand/v2"
	"testing"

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
				if got, want := e.frameWithPrev(s.store, earlier), newEvent(&c).frameWithPrev(s.store, nil); string(got) != string(want) {
					t.Fatalf("revision %d, compacted at %d, %+v: got %x, want %x", c.Revision, compacted, filter, got, want)
				}
				earlier = append(earlier, e)
			}
		}
	}
}
