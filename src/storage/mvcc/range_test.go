package mvcc

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unsafe"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/damage"
	"quoin.dev/storage/backend"
)

func TestRangePausesAfterEachStepOfBytes(t *testing.T) {
	g := NewWithT(t)
	s, _ := newStore(t, "", Options{})
	for i := range 6 {
		put(s, fmt.Sprint(i), valueOfRow(stepBytes/2))
	}
	pauses := func(ctx context.Context, do ranging) (after []int, err error) {
		rows := 0
		o := RangeOptions{Limiter: &recorder{onPace: func() { after = append(after, rows) }}}
		_, err = do(ctx, everything, everything, o, func([]byte) error { rows++; return nil })
		return after, err
	}
	g.Expect(pauses(t.Context(), s.Range)).To(Equal([]int{2, 4}))

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	after, err := pauses(canceled, s.Range)
	g.Expect(err).To(MatchError(context.Canceled))
	g.Expect(after).To(Equal([]int{2}))

	txn := s.Begin()
	defer txn.End()
	g.Expect(pauses(t.Context(), txn.Range)).To(BeEmpty(), "a transaction must not stall the writer")
}

func TestCountAtAnOldRevision(t *testing.T) {
	s, _ := newStore(t, "", Options{})
	old := supersede(s, 3)
	put(s, "later", "")
	for _, o := range []RangeOptions{{Revision: old, CountOnly: true}, {Revision: old, Limit: 1}} {
		NewWithT(t).Expect(s.Range(t.Context(), everything, everything, o, discard)).To(HaveField("Count", int64(3)), "%+v", o)
	}
}

func TestUnknownSortTargetIsAnError(t *testing.T) {
	s, _ := newStore(t, "", Options{})
	_, err := s.Range(t.Context(), everything, everything, RangeOptions{Target: ByValue + 1}, discard)
	NewWithT(t).Expect(err).To(MatchError("range: unknown sort target 5"))
	put(s, "the store is unlocked", "")
}

func TestSortWithEveryLimit(t *testing.T) {
	const keys = 24 // the capacity of a sorter grows from 16 to 32
	g, rng, m := NewWithT(t), rand.New(rand.NewPCG(1, 1)), newModel()
	s, _ := newStore(t, "", Options{})
	for _, i := range rng.Perm(keys) {
		key, value := fmt.Sprint(i), fmt.Sprint(rng.IntN(10)) // with ties
		m.put(put(s, key, value), 0, key, value, 0)
	}
	for target, slotBytes := range map[SortTarget]uintptr{
		ByMod:   unsafe.Sizeof(entry{}),
		ByValue: unsafe.Sizeof(entry{}) + unsafe.Sizeof(viewedValue{}),
	} {
		for limit := range int64(34) {
			limiter := new(recorder)
			o := RangeOptions{Limit: limit, Target: target, Order: Descend, Limiter: limiter}
			wantInfo, want, _ := m.rangeOf(everything, everything, s.Revision(), o)
			var got []string
			var cost Cost
			g.Expect(s.Range(t.Context(), everything, everything, o, func(kv []byte) error {
				got = append(got, string(kv))
				cost.add(int64(len(kv)))
				return nil
			})).To(Equal(wantInfo))
			g.Expect(got).To(Equal(want), "%+v", o)

			slots := int64(32)
			if limit > 0 {
				slots = min(slots, limit+1)
			}
			cost.WorkBytes = slots * int64(slotBytes)
			g.Expect(limiter.peakBytes).To(Equal(cost.WorkBytes), "%+v", o)
			g.Expect(limiter.bytes).To(BeZero(), "the working memory was not released")
			g.Expect(s.Measure(t.Context(), everything, everything, o)).To(And(
				HaveField("Kvs", cost.Kvs), HaveField("WorkBytes", cost.WorkBytes), HaveField("Bytes", BeNumerically(">=", cost.Bytes))))

			*limiter = recorder{maxBytes: cost.WorkBytes - 1}
			_, err := s.Range(t.Context(), everything, everything, o, discard)
			g.Expect(err).To(MatchError(ErrLimit))
			g.Expect(limiter.bytes).To(BeZero(), "the working memory of a refused sort was not released")
		}
	}
}

// The size of the values counts as work, so comparing large ones makes a sort pause more often.
func TestSortByValuePausesAndChangesItsView(t *testing.T) {
	const valueKiB = 127
	const perStep = stepComparisons/(valueKiB+1) + 1
	inBubble(t, Options{}, func(g *WithT, t *testing.T, s *Store, b *backend.Backend) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		limiter := new(recorder)
		sorting := &sorter{
			rangeReader: rangeReader{s: s, ctx: ctx, o: RangeOptions{Target: ByValue, Limiter: limiter}},
			values:      make([]viewedValue, 2),
		}
		defer sorting.close()
		for _, key := range []string{"a", "b"} {
			m, _ := s.index.Get([]byte(key), put(s, key, strings.Repeat(key, valueKiB<<10)))
			sorting.entries = append(sorting.entries, newEntry([]byte(key), m))
		}
		var changed []int
		for step := 1; step <= stepsPerView+1; step++ {
			for range perStep {
				g.Expect(limiter.paces).To(Equal(step - 1))
				g.Expect(sorting.Less(0, 1)).To(BeTrue())
			}
			if viewChanged(t, b) {
				changed = append(changed, step)
			}
		}
		g.Expect(changed).To(Equal([]int{1, stepsPerView}))

		cancel()
		for range perStep - 1 {
			sorting.Less(0, 1)
		}
		g.Expect(sorting.Less(0, 1)).To(BeFalse(), "after an error all entries are equal")
		g.Expect(sorting.err).To(MatchError(context.Canceled))
	})
}

func TestMeasureOfKeysOnly(t *testing.T) {
	s, _ := newStore(t, "", Options{})
	txn := s.Begin()
	txn.Put([]byte("leased"), make([]byte, 100), math.MinInt64) // the longest encoding
	txn.Put([]byte("plain"), make([]byte, 100), 0)
	txn.End()
	var want Cost
	o := RangeOptions{KeysOnly: true}
	_, err := s.Range(t.Context(), everything, everything, o, func(kv []byte) error { want.add(int64(len(kv))); return nil })
	check(t, err)
	NewWithT(t).Expect(s.Measure(t.Context(), everything, everything, o)).To(Equal(want))
}

func TestMeasureOfASortIsExactUpToItsLimit(t *testing.T) {
	const largeBytes = 1 << 20
	s, _ := newStore(t, "", Options{})
	fill(s, measureMaxSorted+1, func(int) string { return "" })
	put(s, "left out", valueOfRow(largeBytes))
	for limit, exact := range map[int64]bool{measureMaxSorted: true, measureMaxSorted + 1: false} {
		cost, err := s.Measure(t.Context(), everything, everything, RangeOptions{Limit: limit, Target: ByMod, Order: Ascend})
		if err != nil || cost.Kvs != limit || (cost.Bytes < largeBytes) != exact {
			t.Errorf("limit %d: got %+v, %v", limit, cost, err)
		}
	}
}

func TestOnlyOperationsThatNeedADamagedRowFail(t *testing.T) {
	g, path := NewWithT(t), filepath.Join(t.TempDir(), "db")
	s, b := newStore(t, path, Options{})
	page := strings.Repeat("v", os.Getpagesize())
	txn := s.Begin()
	txn.Put([]byte("a"), []byte("the value to be damaged"), 0)
	txn.Put([]byte("b"), nil, 1) // on the same page
	txn.End()
	fill(s, 8, func(int) string { return page })
	commit(t, b)
	damageFile(t, path, []byte("to be damaged"))

	read := func(key string, end []byte, o RangeOptions) error {
		_, err := s.Range(t.Context(), []byte(key), end, o, discard)
		return err
	}
	check(t, read("a", nil, RangeOptions{KeysOnly: true}))
	check(t, read("k00007", nil, RangeOptions{}))
	g.Expect(damage.As(read("b", nil, RangeOptions{KeysOnly: true}))).NotTo(BeNil(), "the lease is in the row")
	g.Expect(damage.As(read("a", everything, RangeOptions{Target: ByValue, Order: Descend, Limit: 1}))).
		NotTo(BeNil(), "the damaged value may be the largest")

	txn = s.Begin()
	defer txn.End()
	_, found := txn.Get([]byte("a"))
	g.Expect(found).To(BeTrue())
	g.Expect(txn.DeleteRange([]byte("a"), nil)).To(BeEquivalentTo(1))
}

func TestMissingRowIsAnInternalError(t *testing.T) {
	s, b := newStore(t, "", Options{})
	b.DeleteLater(backend.Key, rowKeys(sortedRevs{{Main: put(s, "k", "v")}})...)
	commit(t, b)
	read := func() { _, _ = s.Range(t.Context(), []byte("k"), nil, RangeOptions{}, discard) }
	NewWithT(t).Expect(read).To(PanicWith(ContainSubstring(`key "k" is in the index, but has no row at revision 2/0`)))
}
