package lineage

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestHistoryThroughAnIndexIsThatOfTheShorterLog(t *testing.T) {
	w, log := NewWithT(t), logOf("", 1, 1, 2, 2, 2, 3, 3)
	h := member(1, 5, log).History
	for index := range uint64(len(log) + 1) {
		w.Expect(h.Through(index)).To(Equal(member(1, min(5, index), log[:index]).History), "index %d", index)
	}
	w.Expect(h.FirstElected()).To(BeEquivalentTo(3))
	w.Expect(h.Spans[0].Sum).To(BeZero(), "the entries of a bootstrap may differ between members")
}

func TestCloneIsUnaffectedByLaterEntries(t *testing.T) {
	log := logOf("", 1, 2, 2)
	s := member(1, 2, log[:2])
	clone := s.Clone()
	s.History.Append(log[2:])
	NewWithT(t).Expect(clone.History.Last()).To(BeEquivalentTo(2))
}

func TestSnapshotDropsUncommittedAndContradictingEntries(t *testing.T) {
	for _, c := range []struct {
		commit, term, index uint64
		want                []Span
	}{
		{commit: 2, term: 4, index: 9, want: []Span{{1, 1, 1, 0}, {2, 2, 2, 0}, {4, 9, 9, 0}}},
		{commit: 3, term: 2, index: 9, want: []Span{{1, 1, 1, 0}, {2, 2, 9, 0}}},
	} {
		h := member(1, c.commit, logOf("", 1, 2, 3)).History
		h.Restore(c.term, c.index)
		NewWithT(t).Expect(h).To(Equal(History{Origin: Empty, Spans: c.want, Commit: c.index}))
	}
}

func TestOnlyCommittedEntriesContradict(t *testing.T) {
	for commit, want := range map[uint64]bool{2: false, 3: true} {
		NewWithT(t).Expect(member(1, commit, logOf("", 1, 2, 3)).History.Contradicts(4, 3)).To(Equal(want), "commit %d", commit)
	}
}

func TestHistoryLearnsWhatItLacks(t *testing.T) {
	for name, c := range map[string]struct{ own, other, want []Span }{
		"a term":                 {[]Span{{4, 9, 9, 0}}, []Span{{2, 2, 5, 7}}, []Span{{2, 2, 5, 7}, {4, 9, 9, 0}}},
		"the start of a term":    {[]Span{{4, 8, 9, 3}}, []Span{{4, 6, 7, 7}}, []Span{{4, 6, 9, 7}}},
		"the end of a term":      {[]Span{{2, 2, 3, 7}, {4, 9, 9, 0}}, []Span{{2, 4, 6, 3}}, []Span{{2, 2, 6, 7}, {4, 9, 9, 0}}},
		"a checksum":             {[]Span{{4, 6, 9, 0}}, []Span{{4, 6, 9, 7}}, []Span{{4, 6, 9, 7}}},
		"no unknown checksum":    {[]Span{{4, 6, 9, 7}}, []Span{{4, 6, 9, 0}}, []Span{{4, 6, 9, 7}}},
		"no contradicting term":  {[]Span{{4, 6, 9, 7}}, []Span{{5, 2, 3, 7}}, []Span{{4, 6, 9, 7}}},
		"nothing beyond its log": {[]Span{{4, 6, 9, 7}}, []Span{{4, 6, 12, 7}, {5, 13, 13, 0}}, []Span{{4, 6, 9, 7}}},
	} {
		h := History{Spans: c.own, Commit: 9}
		h.Learn(History{Origin: Empty, Spans: c.other, Commit: 20})
		NewWithT(t).Expect(h).To(Equal(History{Origin: Empty, Spans: c.want, Commit: 9}), name)
	}
}

// manyTerms returns a history with one committed entry in each of the first terms.
func manyTerms(terms int) (h History) {
	for term := range uint64(terms) {
		h.Spans, h.Commit = append(h.Spans, Span{Term: term + 1, First: term + 1, Last: term + 1}), term+1
	}
	return h
}

func TestLearnedTermsAreBounded(t *testing.T) {
	var h History
	h.Restore(1000, 1000)
	h.Learn(manyTerms(MaxSpans))
	NewWithT(t).Expect(h.Spans).To(HaveLen(MaxSpans))
}
