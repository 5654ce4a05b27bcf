package usage

import (
	"cmp"
	"slices"
)

// Cost is what requests cost. All fields but the peak are sums.
type Cost struct {
	Requests, Errors         float64
	ReceivedBytes, SentBytes float64
	Seconds                  float64
	PeakMemoryBytes          float64
}

func (c *Cost) add(o Cost) {
	c.Requests += o.Requests
	c.Errors += o.Errors
	c.ReceivedBytes += o.ReceivedBytes
	c.SentBytes += o.SentBytes
	c.Seconds += o.Seconds
	c.PeakMemoryBytes = max(c.PeakMemoryBytes, o.PeakMemoryBytes)
}

func (c Cost) times(n float64) Cost {
	return Cost{c.Requests * n, c.Errors * n, c.ReceivedBytes * n, c.SentBytes * n, c.Seconds * n, c.PeakMemoryBytes}
}

// measures are the values by which rows are ranked. The first sums of them add up.
type measures [4]float64

const sums = 3

func (c *Cost) measures() measures {
	return measures{c.Requests, c.ReceivedBytes + c.SentBytes, c.Seconds, c.PeakMemoryBytes}
}

const (
	// keptPerMeasure is the k of the top-k sketch.
	keptPerMeasure = 32
	// sketchRows leaves space for as many new rows as a pruning can keep, which spreads its cost.
	sketchRows = 2 * keptPerMeasure * len(measures{})
)

// sketch finds the heaviest rows by several measures at once. It is Space-Saving (Metwally, Agrawal and El Abbadi, 2005) with
// evictions in batches. For each measure that is a sum:
//
//	recorded cost <= true cost <= recorded cost + missed    for a subject with an entry
//	true cost <= floor                                      for any other subject
//	missed <= floor <= total / keptPerMeasure
//
// The highest peaks are exact. The zero value is empty.
type sketch struct {
	unbounded bool // it is never pruned, and so exact
	entries   []entry
	index     map[Subject]int // into entries
	floor     measures
}

type entry struct {
	Row
	missed measures // the floor when the entry was created
}

func (s *sketch) add(r Row) {
	if i, ok := s.index[r.Subject]; ok {
		s.entries[i].Cost.add(r.Cost)
		s.entries[i].Port = r.Port
		return
	}
	if s.index == nil {
		s.index = map[Subject]int{}
	}
	if len(s.entries) == sketchRows && !s.unbounded {
		s.prune(keptPerMeasure)
	}
	s.index[r.Subject] = len(s.entries)
	s.entries = append(s.entries, entry{r, s.floor})
}

// prune keeps the entries whose upper bound is among the highest limit by some measure.
func (s *sketch) prune(limit int) {
	if len(s.entries) <= limit {
		return
	}
	type ranked struct {
		bound float64
		index int
	}
	keep, order := make([]bool, len(s.entries)), make([]ranked, len(s.entries))
	for m := range len(s.floor) {
		for i := range s.entries {
			order[i] = ranked{s.entries[i].Cost.measures()[m] + s.entries[i].missed[m], i}
		}
		slices.SortFunc(order, func(a, b ranked) int { return cmp.Compare(b.bound, a.bound) })
		for _, r := range order[:limit] {
			keep[r.index] = keep[r.index] || r.bound > 0
		}
		if m < sums {
			s.floor[m] = max(s.floor[m], order[limit].bound)
		}
	}
	clear(s.index)
	kept := s.entries[:0]
	for i, e := range s.entries {
		if keep[i] {
			s.index[e.Subject] = len(kept)
			kept = append(kept, e)
		}
	}
	clear(s.entries[len(kept):])
	s.entries = kept
}

// heaviest prunes the sketch to limit rows per measure, and returns them.
func (s *sketch) heaviest(limit int) []Row {
	s.prune(limit)
	return s.rows()
}

func (s *sketch) rows() []Row {
	rows := make([]Row, len(s.entries))
	for i := range s.entries {
		rows[i] = s.entries[i].Row
	}
	return rows
}

func (s *sketch) reset() {
	clear(s.index)
	clear(s.entries)
	s.entries, s.floor = s.entries[:0], measures{}
}
