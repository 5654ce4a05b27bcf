package index

import (
	"math/rand/v2"
	"testing"
)

// TestLongHistories compares searches with a walk of the whole list, between the steps of compactions too.
func TestLongHistories(t *testing.T) {
	for _, stride := range []int64{1, 2, 32, 6765, 1 << 20} {
		x, key, random := newIndex(), []byte("hot"), rand.New(rand.NewPCG(1, uint64(stride)))
		verify := func(from int64) {
			var p path
			l, pos, _ := x.locate(key, &p)
			r, gap := x.arena.record(l.entries[pos].ref()), 0
			for id, newer := r.history(), uint32(0); id != 0 && x.oldRevs.at(id).main >= from; id, newer = x.oldRevs.at(id).next, id {
				rev := x.oldRevs.at(id).rev()
				if got, gotNewer := x.seek(r, rev); got != id || gotNewer != newer {
					t.Fatalf("stride %d, revision %v: found %d after %d, want %d after %d", stride, rev, got, gotNewer, id, newer)
				}
				gap++
				if marks, _ := x.landmarksAfter(r, rev); len(marks) > 0 && marks[0] == newer {
					gap = 0
				}
				if gap > 16<<landmarkBits {
					t.Fatalf("stride %d: the search for revision %v walks %d steps", stride, rev, gap)
				}
			}
		}
		var now, compacted int64
		for range 4 {
			for range 5000 {
				now += stride
				if random.IntN(4) > 0 || !x.Tombstone(key, Rev{Main: now}) {
					x.Put(key, Rev{Main: now}, false)
				}
			}
			if x.landmarks.bytes > x.oldRevs.heldBytes()/50 {
				t.Errorf("landmarks take %d bytes, and the history %d", x.landmarks.bytes, x.oldRevs.heldBytes())
			}
			compacted += random.Int64N(now - compacted)
			for from, done := []byte(nil), false; !done; {
				from, done = x.Compact(compacted, from, 2000, func(Rev) {})
				verify(compacted)
			}
		}
		x.Compact(now, nil, 0, func(Rev) {})
		if len(x.landmarks.byKey) > 0 || x.landmarks.bytes != 0 {
			t.Errorf("landmarks outlast the history: %+v", x.landmarks)
		}
	}
}

func TestOnlyLongHistoriesGetLandmarks(t *testing.T) {
	x, rev := newIndex(), Rev{}
	put := func(key []byte, landmark bool) {
		for rev.Main++; isLandmark(rev) != landmark; {
			rev.Main++
		}
		x.Put(key, rev, false)
	}
	lengths := []int{1, longHistory - 1, longHistory, longHistory + 1}
	for _, length := range lengths {
		for i := range length + 1 {
			put(numberKey(length), i == length-1) // the newest superseded revision is the only candidate
		}
	}
	for _, length := range lengths {
		if got := len(x.landmarks.byKey[string(numberKey(length))]); got != length/longHistory {
			t.Errorf("a history of %d revisions has %d landmarks", length, got)
		}
	}
}
