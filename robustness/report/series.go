package report

import (
	"slices"
	"time"

	"quoin.dev/quoin/robustness/history"
)

// maxBuckets limits the resolution at which a long run is shown.
const maxBuckets = 1200

// bucket aggregates the operations that returned within one interval.
type bucket struct {
	ok, refused, unknown int
	// p50 and p99 are latency percentiles of the successful operations, or 0 if there are none.
	p50, p99 time.Duration
}

func (b bucket) total() int { return b.ok + b.refused + b.unknown }

// series is a run divided into buckets of equal width.
type series struct {
	width   time.Duration
	buckets []bucket
}

// newSeries divides a run into buckets of 250 ms, doubling the width until there are at most maxBuckets.
func newSeries(r *history.Record, duration time.Duration) *series {
	s := &series{width: 250 * time.Millisecond}
	for duration/s.width >= maxBuckets {
		s.width *= 2
	}
	s.buckets = make([]bucket, int(duration/s.width)+1)
	took := make([][]time.Duration, len(s.buckets))
	for _, o := range r.Operations {
		i := min(max(int(o.Return/s.width), 0), len(s.buckets)-1)
		switch o.Outcome {
		case history.OK:
			s.buckets[i].ok++
			took[i] = append(took[i], o.Return-o.Call)
		case history.Refused:
			s.buckets[i].refused++
		default:
			s.buckets[i].unknown++
		}
	}
	for i := range took {
		slices.Sort(took[i])
		s.buckets[i].p50, s.buckets[i].p99 = percentile(took[i], 500), percentile(took[i], 990)
	}
	return s
}

// perSecond converts a count in one bucket to a rate.
func (s *series) perSecond(n int) float64 { return float64(n) / s.width.Seconds() }

// maxTotal returns the number of operations in the fullest bucket.
func (s *series) maxTotal() int {
	largest := 0
	for _, b := range s.buckets {
		largest = max(largest, b.total())
	}
	return largest
}
