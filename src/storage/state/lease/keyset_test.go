package lease

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func TestKeySetAgainstMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var set keySet
	reference := map[string]bool{}
	for round := range 80 {
		for range 400 {
			if key := strconv.Itoa(r.IntN(1000)); round%40 < 10 && r.IntN(4) > 0 {
				set, reference[key] = set.with(key), true
			} else {
				set = set.without(key)
				delete(reference, key)
			}
		}
		want := slices.Sorted(maps.Keys(reference))
		if got := slices.Concat(set...); !slices.Equal(got, want) {
			t.Fatalf("round %d: keys %q, want %q", round, got, want)
		}
		for n := range 1000 {
			i, _ := slices.BinarySearch(want, strconv.Itoa(n))
			if key, ok := set.seek(strconv.Itoa(n)); ok != (i < len(want)) || ok && key != want[i] {
				t.Fatalf("round %d: seek(%d) = %q, %v", round, n, key, ok)
			}
		}
	}
}

func TestKeySetBoundsItsChunksAndFreesTheirSpace(t *testing.T) {
	const keys = 10 * maxChunkKeys
	var set keySet
	check := func() {
		t.Helper()
		for _, chunk := range set {
			if len(chunk) >= maxChunkKeys || len(chunk) < cap(chunk)/4 {
				t.Fatalf("a chunk has %d keys and space for %d", len(chunk), cap(chunk))
			}
		}
	}
	for i := range keys {
		set = set.with(strconv.Itoa(i))
		check()
	}
	for i := range keys {
		set = set.without(strconv.Itoa(i))
		check()
	}
}
