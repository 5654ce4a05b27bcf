package objstore

import (
	"context"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"runtime"
	"testing"
	"testing/iotest"
)

func TestRoundTrip(t *testing.T) {
	eachStore(t, func(t *testing.T, g target) {
		s := g.open(t, "")
		for _, size := range []int64{0, 1, 8 << 10, 100_000, partBytes, (parallelParts+1)*partBytes + 1} {
			want, got := crc32.NewIEEE(), crc32.NewIEEE()
			r := io.TeeReader(io.LimitReader(rand.NewChaCha8([32]byte{}), size), want)
			if size%2 == 1 {
				r = iotest.DataErrReader(r)
			}
			check(t, s.Put(t.Context(), "d/a b+%", r))
			check(t, get(t, s, "d/a b+%", got))
			if got.Sum32() != want.Sum32() {
				t.Errorf("an object of %d bytes has changed", size)
			}
			wantList(t, s, "d/", map[string]int64{"d/a b+%": size})
		}
	})
}

func TestDelete(t *testing.T) {
	eachStore(t, func(t *testing.T, g target) {
		s := g.open(t, "/p")
		check(t, put(t, s, "d/a"))
		check(t, put(t, s, "d/ab"))
		for range 2 {
			check(t, s.Delete(t.Context(), "d/a"))
		}
		wantError(t, get(t, s, "d/a", io.Discard), ErrNotFound)
		wantList(t, s, "d/", map[string]int64{"d/ab": 4})
	})
}

// See k3s#10292.
func TestPrefixes(t *testing.T) {
	eachStore(t, func(t *testing.T, g target) {
		for _, name := range []string{"a/d/1", "a/d/e/2", "a/dd/3", "ab/d/4", "ad/5", "d/6"} {
			check(t, put(t, g.open(t, "/"), name))
		}
		for _, prefix := range []string{"/a", "/a/", "//a//"} {
			s := g.open(t, prefix)
			wantList(t, s, "d/", map[string]int64{"d/1": 4, "d/e/2": 4})
			wantList(t, s, "missing/", nil)
			wantError(t, s.Delete(t.Context(), "../d/6"), nil)
		}
	})
}

// See ebr#749.
func TestInterruptedPutStoresNothing(t *testing.T) {
	eachStore(t, func(t *testing.T, g target) {
		s := g.open(t, "")
		for _, size := range []int64{100, partBytes + 100} {
			wantError(t, s.Put(t.Context(), "d/a", after(size, func() error { return io.ErrUnexpectedEOF })), io.ErrUnexpectedEOF)
			ctx, cancel := context.WithCancel(t.Context())
			wantError(t, s.Put(ctx, "d/a", after(size, func() error { cancel(); return nil })), context.Canceled)
		}
		wantList(t, s, "d/", nil)
		if g.fake == nil {
			wantList(t, s, tempDir+"/", nil)
		} else if uploads, _ := g.fake.counts(); uploads != 0 {
			t.Errorf("%d uploads were not aborted", uploads)
		}
	})
}

func TestCanceledListFails(t *testing.T) {
	eachStore(t, func(t *testing.T, g target) {
		s := g.open(t, "")
		check(t, put(t, s, "d/a"))
		check(t, put(t, s, "d/b"))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		wantError(t, s.List(ctx, "d/", func(Object) { cancel() }), context.Canceled)
	})
}

func wantAllocation(t *testing.T, maxBytes uint64, fn func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > maxBytes {
		t.Errorf("allocated %d bytes, want at most %d", got, maxBytes)
	}
}

func TestSmallPutIsCheap(t *testing.T) {
	eachStore(t, func(t *testing.T, g target) {
		s := g.open(t, "")
		wantAllocation(t, 1<<20, func() { check(t, put(t, s, "a")) })
		if g.fake != nil {
			if _, writes := g.fake.counts(); writes != 1 {
				t.Errorf("sent %d requests, want 1", writes)
			}
		}
	})
}

func TestLargestObjectFitsInPartsAndMemory(t *testing.T) {
	wantAllocation(t, 48<<20, func() {
		r := io.LimitReader(endless, 100e9)
		first, _, err := firstPart(t.Context(), r, partBytes)
		check(t, err)
		count, err := sendParts(t.Context(), first, r, parallelParts, func(context.Context, int, []byte) error { return nil })
		if err != nil || count > maxParts {
			t.Errorf("got %d parts, %v", count, err)
		}
	})
}
