// Package meter provides counters, histograms and stall timers whose updates cost only atomic operations.
package meter

import (
	"fmt"
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

// Counter is a monotonic counter. The zero value is ready to use.
type Counter struct{ n atomic.Uint64 }

// Inc adds one.
func (c *Counter) Inc() { c.n.Add(1) }

// Add adds n.
func (c *Counter) Add(n uint64) { c.n.Add(n) }

// Load is the count so far.
func (c *Counter) Load() uint64 { return c.n.Load() }

// Layout defines the buckets of a histogram. The first upper bound is First, and each later one is twice the previous. Larger
// values go to an overflow bucket.
type Layout struct {
	First   int64
	Buckets int // at most maxBuckets
	// PerUnit is the number of recorded units per reported unit: 1e9 for nanoseconds that are reported as seconds.
	PerUnit float64
	// Ends, if not nil, lists the upper bounds in ascending order and overrides First and Buckets.
	Ends []int64
}

// maxBuckets bounds the buckets of a histogram.
const maxBuckets = 24

// Seconds is a layout for durations that are shown in seconds.
func Seconds(first time.Duration, buckets int) Layout {
	return Layout{First: int64(first), Buckets: buckets, PerUnit: float64(time.Second)}
}

// Milliseconds is a layout for durations that are shown in milliseconds.
func Milliseconds(first time.Duration, buckets int) Layout {
	return Layout{First: int64(first), Buckets: buckets, PerUnit: float64(time.Millisecond)}
}

// Histogram counts values in buckets. Create it with New.
type Histogram struct {
	layout  Layout
	buckets [maxBuckets + 1]atomic.Uint64 // not cumulative; buckets[layout.Buckets] is the overflow bucket
	sum     atomic.Int64
}

// New returns a histogram with the given layout. It panics if the layout is invalid.
func New(l Layout) *Histogram {
	if l.Ends != nil {
		l.First, l.Buckets = l.Ends[0], len(l.Ends)
	}
	if l.First <= 0 || l.Buckets < 0 || l.Buckets > maxBuckets || l.PerUnit <= 0 {
		panic(fmt.Sprintf("meter: expected a layout with a first bucket, at most %d of them, and a unit, found %+v", maxBuckets, l))
	}
	return &Histogram{layout: l}
}

// Observe counts a duration.
func (h *Histogram) Observe(d time.Duration) { h.Count(int64(d)) }

// Since counts the time since begun.
func (h *Histogram) Since(begun time.Time) { h.Observe(time.Since(begun)) }

// Count counts a value; a negative one counts as 0.
func (h *Histogram) Count(n int64) {
	n = max(n, 0)
	h.buckets[h.layout.bucket(n)].Add(1)
	h.sum.Add(n)
}

// bucket returns the first bucket whose upper bound is at least n.
func (l Layout) bucket(n int64) int {
	if n <= l.First {
		return 0
	}
	if l.Ends != nil {
		i := 1
		for i < len(l.Ends) && n > l.Ends[i] {
			i++
		}
		return i
	}
	return min(bits.Len64(uint64(n-1)/uint64(l.First)), l.Buckets)
}

// end returns the upper bound of bucket i in reported units.
func (l Layout) end(i int) float64 {
	if l.Ends != nil {
		return float64(l.Ends[i]) / l.PerUnit
	}
	return math.Ldexp(float64(l.First)/l.PerUnit, i)
}

// Snapshot is the state of a histogram at one point in time, in reported units.
type Snapshot struct {
	Count uint64
	Sum   float64
	// Cumulative maps each upper bound to the number of values less than or equal to it.
	Cumulative map[float64]uint64
}

// Snapshot reads the histogram. A concurrent observation may be included in Count but not in Sum.
func (h *Histogram) Snapshot() Snapshot {
	s := Snapshot{Sum: float64(h.sum.Load()) / h.layout.PerUnit, Cumulative: make(map[float64]uint64, h.layout.Buckets)}
	for i := range h.layout.Buckets {
		s.Count += h.buckets[i].Load()
		s.Cumulative[h.layout.end(i)] = s.Count
	}
	s.Count += h.buckets[h.layout.Buckets].Load()
	return s
}

// Peak is the longest duration since it was last taken. The zero value is ready to use.
type Peak struct{ longest atomic.Int64 }

// Observe records a duration.
func (p *Peak) Observe(d time.Duration) {
	for old := p.longest.Load(); int64(d) > old && !p.longest.CompareAndSwap(old, int64(d)); {
		old = p.longest.Load()
	}
}

// Take returns the longest duration, and starts over.
func (p *Peak) Take() time.Duration { return time.Duration(p.longest.Swap(0)) }
