package base

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	. "github.com/onsi/gomega"
)

func TestIndexCallsWhenItIsTime(t *testing.T) {
	w := NewWithT(t)
	var x AppliedIndex
	x.Advance(3)
	var called []uint64
	for _, index := range []uint64{9, 5, 3, 4, 5, 1} {
		x.After(index, func() { called = append(called, index) })
	}
	w.Expect(called).To(Equal([]uint64{3, 1}), "what is applied already")
	x.Advance(4)
	x.Advance(5)
	w.Expect(called).To(Equal([]uint64{3, 1, 4, 5, 5}))
	x.Advance(100)
	w.Expect(called).To(Equal([]uint64{3, 1, 4, 5, 5, 9}))
	w.Expect(x.Load()).To(BeEquivalentTo(100))
}

// A callback may ask for another one.
func TestIndexHoldsNoLockAcrossCallbacks(t *testing.T) {
	w := NewWithT(t)
	var x AppliedIndex
	nested := 0
	x.After(1, func() { x.After(1, func() { nested++ }); x.After(2, func() { nested++ }) })
	x.Advance(1)
	x.Advance(2)
	w.Expect(nested).To(Equal(2))
}

func TestIndexForgetsNobody(t *testing.T) {
	w := NewWithT(t)
	var x AppliedIndex
	var early, called atomic.Int64
	var all sync.WaitGroup
	const last, each = 2000, 500
	for range 4 {
		all.Go(func() {
			for range each {
				index := rand.Uint64N(last) + 1
				x.After(index, func() {
					if x.Load() < index {
						early.Add(1)
					}
					called.Add(1)
				})
			}
		})
	}
	for index := range uint64(last) {
		x.Advance(index + 1)
	}
	all.Wait()
	w.Expect(early.Load()).To(BeZero())
	w.Expect(called.Load()).To(BeEquivalentTo(4 * each))
}

func TestCanceledCallbackLeavesNothingBehind(t *testing.T) {
	var x AppliedIndex
	cancel := x.After(1000, func() { t.Error("called after cancel") })
	cancel()
	NewWithT(t).Expect(x.waiting).To(BeEmpty())
	x.Advance(1000)
}
