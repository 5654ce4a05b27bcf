package usage

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A request has size 1, plus 1 for each unitBytes that it transfers or holds, plus 1 for each unitTime that it takes.
	unitBytes = 1 << 10
	unitTime  = time.Millisecond
	// samplesPerLevel is how many requests a second are recorded before the threshold doubles.
	samplesPerLevel = 256
	// relaxLevels is how often the threshold is halved each second.
	relaxLevels = 2
	maxLevel    = 40
)

// sampler picks requests with a probability that is proportional to their size (threshold sampling). A request at or above the
// threshold is always recorded. Weights are the inverse probabilities, so sums are unbiased.
//
// The threshold follows the load. It is 1, and the sums are exact, below samplesPerLevel requests a second. Under any steady load
// above that, about relaxLevels * samplesPerLevel requests a second are recorded.
type sampler struct {
	level atomic.Int32 // the threshold is 1 << level

	mu      sync.Mutex // guards the fields below, and changes of level
	samples int        // since level last changed
	ticking bool       // relax is scheduled
}

// Sample returns the weight with which to record a request, or 0 to skip it. It neither locks nor allocates when it returns 0.
func (s *sampler) Sample(bytes int64, took time.Duration) (weight float64) {
	size, threshold := 1+bytes/unitBytes+int64(took/unitTime), int64(1)<<s.level.Load()
	if size < threshold && rand.Int64()&(threshold-1) >= size {
		return 0
	}
	s.count()
	return max(1, float64(threshold)/float64(size))
}

func (s *sampler) count() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.samples++; s.samples >= samplesPerLevel {
		s.samples = 0
		s.level.Store(min(s.level.Load()+1, maxLevel))
	}
	if !s.ticking {
		s.ticking = true
		time.AfterFunc(time.Second, s.relax)
	}
}

// relax runs on a timer, because after a burst no request may be sampled for a long time.
func (s *sampler) relax() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.samples = 0
	s.level.Store(max(s.level.Load()-relaxLevels, 0))
	if s.ticking = s.level.Load() > 0; s.ticking {
		time.AfterFunc(time.Second, s.relax)
	}
}
