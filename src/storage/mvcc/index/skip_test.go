package index

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// TestSkipDeletedFindsWhatAScanFinds deletes runs of keys, which leaves whole subtrees without a live one.
func TestSkipDeletedFindsWhatAScanFinds(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	const keys = 600
	key := func(i int) []byte { return fmt.Appendf(nil, "%04d", i) }
	x := newIndex()
	x.leafMaxKeys, x.innerMaxKeys = 4, 4
	rev := Rev{Main: 1}
	for range 100 {
		from, put := rng.IntN(keys), rng.IntN(3) == 0
		for i := from; i < min(from+rng.IntN(keys/2), keys); i++ {
			if rev.Main++; put {
				x.PutRow(key(i), rev, false, func(Meta) int { return 1 })
			} else {
				x.Tombstone(key(i), rev)
			}
		}
		for range 50 {
			from := key(rng.IntN(keys + 10))
			var want []byte
			x.Scan(from, nil, rev.Main, 0, func(key []byte, _ Meta) bool {
				want = key
				return false
			})
			got := x.SkipDeleted(from)
			_, left, _ := x.ScanAt(got, nil, EndOf(rev.Main), 0, func([]byte, Meta) bool { return true })
			if want != nil && string(got) != string(want) || want == nil && left > 0 || string(got) < string(from) {
				t.Fatalf("from %q: got %q with %d keys after it, want %q", from, got, left, want)
			}
		}
	}
}
