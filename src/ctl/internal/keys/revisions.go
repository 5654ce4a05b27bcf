package keys

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Span is the revisions from First to Last, inclusive.
type Span struct{ First, Last int64 }

func (s Span) String() string {
	if s.First == s.Last {
		return fmt.Sprint(s.First)
	}
	return fmt.Sprintf("%d-%d", s.First, s.Last)
}

// Revisions is a set of revisions, as ascending spans with gaps between them.
type Revisions []Span

// Add returns the set with a span added. It reuses r's memory.
func (r Revisions) Add(s Span) Revisions {
	from := r.search(s.First - 1)
	to := from
	for ; to < len(r) && r[to].First <= s.Last+1; to++ {
		s = Span{min(s.First, r[to].First), max(s.Last, r[to].Last)}
	}
	return slices.Replace(r, from, to, s)
}

// search returns the index of the first span that does not end before a revision.
func (r Revisions) search(revision int64) int {
	i, _ := slices.BinarySearchFunc(r, revision, func(s Span, revision int64) int { return cmp.Compare(s.Last, revision) })
	return i
}

func (r Revisions) contains(revision int64) bool {
	i := r.search(revision)
	return i < len(r) && r[i].First <= revision
}

// Bounds returns the span from the first revision to the last. The set must not be empty.
func (r Revisions) Bounds() Span { return Span{r[0].First, r[len(r)-1].Last} }

// String returns the form that undo accepts, such as 5-9,12.
func (r Revisions) String() string {
	texts := make([]string, len(r))
	for i, s := range r {
		texts[i] = s.String()
	}
	return strings.Join(texts, ",")
}
