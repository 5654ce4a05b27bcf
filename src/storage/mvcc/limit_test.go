package mvcc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"quoin.dev/storage/backend"
)

// recorder is a Limiter that records what it is told. Its limits apply where they are positive.
type recorder struct {
	maxKeys, keys, paces       int
	maxBytes, bytes, peakBytes int64
	onPace                     func()
}

func (r *recorder) Visit(keys int) bool {
	r.keys += keys
	return r.maxKeys <= 0 || r.keys <= r.maxKeys
}

func (r *recorder) Allocate(bytes int64) bool {
	if r.maxBytes > 0 && r.bytes+bytes > r.maxBytes {
		return false
	}
	r.bytes += bytes
	r.peakBytes = max(r.peakBytes, r.bytes)
	return true
}

func (r *recorder) Pace() {
	if r.paces++; r.onPace != nil {
		r.onPace()
	}
}

var everything = []byte{0}

func discard([]byte) error { return nil }

func fill(s *Store, keys int, value func(i int) string) {
	for i := range keys {
		put(s, fmt.Sprintf("k%05d", i), value(i))
	}
}

// kubernetes#133061: a range with limit 1 or a count must not cost as much as its interval.
func TestLimiterSeesTheVisitedKeys(t *testing.T) {
	s, _ := newStore(t, "", Options{})
	fill(s, 5000, func(int) string { return "v" })
	txn := s.Begin()
	txn.DeleteRange([]byte("k04000"), everything)
	txn.End()
	for _, c := range []struct {
		from string
		o    RangeOptions
		keys int
	}{
		{"k", RangeOptions{}, 4 * chunkKeys}, // it skips the deleted keys after that chunk
		{"k", RangeOptions{Limit: 1}, 2},
		{"k", RangeOptions{CountOnly: true}, 0},
		{"k", RangeOptions{CountOnly: true, Revision: 10}, 5000},
		{"k", RangeOptions{Limit: 3, Target: ByMod}, 5},
		{"k", RangeOptions{Limit: 3, Target: ByMod, Order: Ascend}, 4 * chunkKeys},
		{"k04000", RangeOptions{Limit: 1}, 1000},
	} {
		for _, maxKeys := range []int{0, 2000} {
			r := &recorder{maxKeys: maxKeys}
			c.o.Limiter = r
			_, err := s.Range(t.Context(), []byte(c.from), everything, c.o, discard)
			want, wantErr := c.keys, error(nil)
			if maxKeys > 0 && want > maxKeys {
				want, wantErr = 2*chunkKeys, ErrLimit
			}
			if r.keys != want || !errors.Is(err, wantErr) {
				t.Errorf("%+v visited %d keys (%v), want %d (%v)", c.o, r.keys, err, want, wantErr)
			}
		}
	}
}

// The sorts are long enough to pause many times, and to change their view.
func TestLongSorts(t *testing.T) {
	const keys = 9000
	s, b := newStore(t, "", Options{})
	rng := rand.New(rand.NewPCG(1, 1))
	fill(s, keys, func(int) string { return strings.Repeat("v", 3000+rng.IntN(300)) + fmt.Sprint(rng.IntN(10)) })
	commit(t, b)
	var rows [][]byte
	_, err := s.Range(t.Context(), everything, everything, RangeOptions{}, func(kv []byte) error {
		rows = append(rows, bytes.Clone(kv))
		return nil
	})
	check(t, err)
	slices.SortStableFunc(rows, func(a, b []byte) int { return bytes.Compare(Value(b), Value(a)) })
	for _, limit := range []int64{0, 1, 10, measureMaxSorted + 1, keys - 1, keys, keys + 1} {
		r := new(recorder)
		o := RangeOptions{Limit: limit, Target: ByValue, Order: Descend, Limiter: r}
		var got Cost
		info, err := s.Range(t.Context(), everything, everything, o, func(kv []byte) error {
			if !bytes.Equal(kv, rows[got.Kvs]) {
				return fmt.Errorf("limit %d: row %d is %q, want %q", limit, got.Kvs, kv, rows[got.Kvs])
			}
			got.add(int64(len(kv)))
			return nil
		})
		check(t, err)
		want := int64(keys)
		if limit > 0 {
			want = min(limit, keys)
		}
		if got.Kvs != want || info.More != (want < keys) || info.Count != keys || r.paces < keys/chunkKeys {
			t.Errorf("limit %d: %+v after %d pauses", limit, info, r.paces)
		}
		cost, err := s.Measure(t.Context(), everything, everything, o)
		check(t, err)
		if cost.Bytes < got.Bytes || cost.Bytes > 2*got.Bytes || cost.WorkBytes != r.peakBytes || r.peakBytes > 150*(want+1) {
			t.Errorf("limit %d: measured %+v; took %d bytes and %d of working memory", limit, cost, got.Bytes, r.peakBytes)
		}
	}

	r := &recorder{maxBytes: 10_000}
	o := RangeOptions{Target: ByValue, Order: Ascend, Limiter: r}
	if _, err := s.Range(t.Context(), everything, everything, o, discard); !errors.Is(err, ErrLimit) || r.bytes != 0 {
		t.Errorf("a sort without memory returned %v and kept %d bytes", err, r.bytes)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	*r = recorder{onPace: func() {
		if r.keys == keys { // the scan is over
			cancel()
		}
	}}
	if info, err := s.Range(ctx, everything, everything, o, discard); !errors.Is(err, context.Canceled) || info.Kvs > 0 {
		t.Errorf("a canceled sort returned %+v, %v", info, err)
	}
}

// kubernetes#130139: the cost of a range is known right after a start.
func TestMeasureAfterOpen(t *testing.T) {
	s, b := newStore(t, "", Options{})
	fill(s, 20, func(i int) string { return strings.Repeat("v", 1+i*54_321) })
	var want Cost
	_, err := s.Range(t.Context(), everything, everything, RangeOptions{}, func(kv []byte) error {
		want.add(int64(len(kv)))
		return nil
	})
	check(t, err)
	commit(t, b)
	opened, err := Open(b, Options{})
	check(t, err)
	defer opened.Close()
	for _, s := range []*Store{s, opened} {
		got, err := s.Measure(t.Context(), everything, everything, RangeOptions{})
		if err != nil || got.Kvs != 20 || got.Bytes < want.Bytes || got.Bytes > want.Bytes+want.Bytes/2000 {
			t.Errorf("measured %+v (%v), want %+v", got, err, want)
		}
	}
}

func TestPinWithinATransactionHoldsBackItsCompaction(t *testing.T) {
	s, b := newStore(t, "", Options{})
	put(s, "a", "old")
	txn := s.Begin()
	txn.Put([]byte("b"), []byte("new"), 0)
	p := txn.Pin(0)
	txn.DeleteRange(everything, everything)
	txn.End()
	done, err := s.Compact(s.Revision())
	check(t, err)
	commit(t, b)
	if s.pins.below(s.Revision()) == nil {
		t.Fatal("the compaction may drop what the pin sees")
	}
	var values []string
	_, err = p.Range(t.Context(), everything, everything, RangeOptions{}, func(kv []byte) error {
		values = append(values, string(Value(kv)))
		return nil
	})
	if err != nil || !slices.Equal(values, []string{"old", "new"}) {
		t.Errorf("read %q, %v", values, err)
	}
	p.Release()
	p.Release()
	<-done
}

func commit(t *testing.T, b *backend.Backend) {
	t.Helper()
	index, _ := b.Applied()
	b.Commit(backend.Applied{Index: index + 1, Term: 1})
	check(t, b.Flush())
}

// A request is measured before it is admitted, so that must be cheap however much the request will cost.
func TestMeasureIsCheaperThanItsRange(t *testing.T) {
	const keys = 20_000
	s, b := newStore(t, "", Options{})
	fill(s, keys, func(int) string { return "v" })
	commit(t, b)
	visits := new(recorder)
	_, err := s.Measure(t.Context(), everything, everything, RangeOptions{CountOnly: true, Revision: 10, Limiter: visits})
	if err != nil || visits.keys > 1 {
		t.Errorf("measuring a count visited %d keys (%v)", visits.keys, err)
	}
	for _, limit := range []int64{0, keys - 1} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := s.Measure(t.Context(), everything, everything, RangeOptions{Target: ByMod, Order: Descend, Limit: limit})
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated > 16*keys {
			t.Errorf("measuring a sort with the limit %d allocated %d bytes (%v)", limit, allocated, err)
		}
	}
}
