package index

import (
	"math"
	"math/rand/v2"
	"testing"
	"unsafe"
)

func TestSizesAreRoundedUpSlightly(t *testing.T) {
	verify := func(n uint32) {
		got := packSize(n).bytes()
		if got < n || n <= 4096 && got != n || got-n > n/2000 || packSize(got).bytes() != got {
			t.Fatalf("%d bytes are kept as %d", n, got)
		}
	}
	for n := range uint32(20_000) {
		verify(n)
	}
	for shift := range 31 {
		verify(1<<shift - 1)
		verify(1 << shift)
		verify(1<<shift + 1)
	}
	verify(math.MaxInt32)
	rng := rand.New(rand.NewPCG(1, 1))
	for range 100_000 {
		verify(rng.Uint32() >> (1 + rng.IntN(20)))
	}
	if got := unsafe.Sizeof(oldRev{}); got != 24 {
		t.Errorf("a superseded revision takes %d bytes, want 24", got)
	}
}

// The version shares its word with the size, in a record and in an oldRev.
func TestVersionsAndSizesDoNotOverlap(t *testing.T) {
	const first = MaxVersion - 3*oldRevMaxStep
	x, key := newIndex(), []byte("key")
	meta := func(version int64) Meta {
		n := version - first
		return Meta{Mod: Rev{Main: 2 + n}, Create: Rev{Main: 1}, Version: version, Leased: n%2 == 0, RowBytes: 1 << (n % 31)}
	}
	for version := int64(first); version <= MaxVersion; version++ {
		x.restore(key, meta(version))
	}
	for _, n := range []int64{0, 30, oldRevMaxStep, oldRevMaxStep + 1, oldRevMaxStep + 2, 3*oldRevMaxStep - 1, 3 * oldRevMaxStep} {
		if got, _ := x.Get(key, 2+n); got != meta(first+n) {
			t.Errorf("got %+v, want %+v", got, meta(first+n))
		}
	}
	mustPanic(t, "version", func() { x.Put(key, Rev{Main: math.MaxInt64}, false) })
}

func TestUsageSurvivesACompactionWithinAKey(t *testing.T) {
	x, rev := newIndex(), int64(0)
	put := func(key string, times int) {
		for range times {
			rev++
			x.PutRow([]byte(key), Rev{Main: rev}, false, func(Meta) int { return 10 })
		}
	}
	put("a", 2000)
	var c UsageCursor
	var got []Usage
	add := func(u Usage) { got = append(got, u) }
	if x.Usage(&c, 100, add) || len(got) > 0 {
		t.Fatalf("the walk did not pause within the key: %+v", got)
	}
	x.Compact(rev, nil, 0, func(Rev) {})
	put("b", 3000) // reuses the freed revisions
	for !x.Usage(&c, 100, add) {
	}
	if len(got) != 2 || got[0].Revisions != 100 || got[1].Revisions != 3000 || got[1].LiveBytes != 10 || got[1].HistoryBytes != 29_990 {
		t.Fatalf("got %+v", got)
	}
}
