package lineage

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/storage/state/membership"
)

const (
	// keptFirst is how many of the first terms a History always lists. They tell two bootstraps apart.
	keptFirst = 2
)

// MaxSpans bounds the terms that a History lists. Released members reject more. Only tests change it.
var MaxSpans = 32

// Origin identifies the database that a cluster's log starts from. The zero value means unknown.
type Origin struct {
	Revision int64  `json:"revision"`
	Hash     uint32 `json:"hash"`
}

// Empty is the Origin of a cluster that was bootstrapped, not restored.
var Empty = Origin{Revision: 1}

func (o Origin) known() bool { return o != Origin{} }

func (o Origin) differs(other Origin) bool { return o != other && o.known() && other.known() }

func (o Origin) String() string {
	if o == Empty {
		return "an empty database"
	}
	return fmt.Sprintf("a snapshot with revision %d and hash %d", o.Revision, o.Hash)
}

// History summarizes a raft log, including parts that were compacted long ago.
//
// Invariants: Spans ascend by term and by index, and may have gaps. Commit is at most Last().
type History struct {
	Origin Origin `json:"origin"`
	Spans  []Span `json:"spans"`
	Commit uint64 `json:"commit"`
	Pins   pins   `json:"pins,omitempty"`
}

// Position identifies a log entry.
type Position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Before reports whether a log that ends at p is less up to date than one that ends at other (raft thesis, section 3.6.1).
func (p Position) Before(other Position) bool {
	return p.Term < other.Term || p.Term == other.Term && p.Index < other.Index
}

// Span says that the entries from First to Last have a term. Their neighbors may have it too.
type Span struct {
	Term  uint64 `json:"term"`
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	// Sum is a checksum of entry First+1, or 0 if unknown. A leader's first entry is empty; the second has a request ID. That tells
	// two leaders apart that got the same term because their voters had forgotten it.
	Sum uint32 `json:"sum,omitempty"`
}

// contradicts reports whether no raft log can contain both spans. Terms never decrease along a log.
func (s Span) contradicts(other Span) bool {
	switch {
	case s.Term < other.Term:
		return s.Last >= other.First
	case s.Term > other.Term:
		return other.Last >= s.First
	}
	return s.First == other.First && s.Sum != other.Sum && s.Sum != 0 && other.Sum != 0
}

// upTo returns the part of the span up to an index, which must be at least First.
func (s Span) upTo(index uint64) Span {
	if s.Last = min(s.Last, index); s.Last == s.First {
		s.Sum = 0
	}
	return s
}

// Clone returns a History that later changes of h do not affect.
func (h History) Clone() History {
	h.Spans = slices.Clone(h.Spans)
	return h
}

func (h History) end() Span {
	if len(h.Spans) == 0 {
		return Span{}
	}
	return h.Spans[len(h.Spans)-1]
}

// Last returns the index of the last entry.
func (h History) Last() uint64 { return h.end().Last }

// End returns the last entry.
func (h History) End() Position { return Position{h.end().Term, h.Last()} }

// Committed returns the span that ends at the last committed entry.
func (h History) Committed() Span { return History{Spans: h.upTo(h.Commit)}.end() }

// Holds reports whether the log is known to have all entries of a span. The last one alone proves nothing: a rolled-back quorum reuses
// terms, from an earlier index.
func (h History) Holds(span Span) bool {
	return slices.ContainsFunc(h.Spans, func(s Span) bool { return s.Term == span.Term && s.First <= span.First && s.Last >= span.Last })
}

// Elected reports whether the log has an entry that a leader wrote.
func (h History) Elected() bool { return h.end().Term > membership.BootstrapTerm }

// FirstElected returns the index of the first such entry that the history lists. There must be one.
func (h History) FirstElected() uint64 {
	return h.Spans[slices.IndexFunc(h.Spans, func(s Span) bool { return s.Term > membership.BootstrapTerm })].First
}

// upTo returns a copy of the spans up to an index.
func (h History) upTo(index uint64) (spans []Span) {
	for _, s := range h.Spans {
		if s.First <= index {
			spans = append(spans, s.upTo(index))
		}
	}
	return spans
}

// Through returns the history of the log up to an index.
func (h History) Through(index uint64) History {
	if index < h.Last() {
		h.Spans = h.upTo(index)
		h.Commit = min(h.Commit, h.Last())
	}
	return h
}

// Append adds consecutive entries. They overwrite the log from their first index on.
func (h *History) Append(entries []*raftpb.Entry) {
	if len(entries) > 0 && entries[0].GetIndex() <= h.Last() {
		h.Spans = h.upTo(entries[0].GetIndex() - 1)
	}
	for _, e := range entries {
		s := h.extend(e.GetTerm(), e.GetIndex())
		if s.Last == s.First+1 && s.Term > membership.BootstrapTerm {
			s.Sum = crc32.ChecksumIEEE(e.GetData()) | 1
		}
	}
}

// Restore continues the history at a snapshot. It drops the entries that were not committed, and any that contradict the snapshot.
func (h *History) Restore(term, index uint64) {
	h.Spans = slices.DeleteFunc(h.upTo(min(h.Commit, index)), Span{Term: term, First: index, Last: index}.contradicts)
	h.extend(term, index)
	h.Commit = index
}

func (h *History) extend(term, index uint64) *Span {
	if len(h.Spans) == 0 || h.end().Term != term {
		h.Spans = h.trim(append(h.Spans, Span{Term: term, First: index}))
	}
	s := &h.Spans[len(h.Spans)-1]
	s.Last = index
	return s
}

func (h *History) trim(spans []Span) []Span {
	return thin(spans, func(s Span) uint64 { return s.Term }, h.Pins, keptFirst, MaxSpans)
}

// Learn fills the gaps in the committed part from another member with the same history. A member that got a snapshot has never
// seen the entries before it.
func (h *History) Learn(other History) {
	h.Origin = cmp.Or(h.Origin, other.Origin)
	for _, s := range other.upTo(min(h.Commit, other.Commit)) {
		if slices.ContainsFunc(h.Spans, s.contradicts) {
			continue // the spans must stay ordered, whatever a peer says
		}
		i, found := slices.BinarySearchFunc(h.Spans, s.Term, func(own Span, term uint64) int { return cmp.Compare(own.Term, term) })
		if !found {
			h.Spans = slices.Insert(h.Spans, i, s)
			continue
		}
		own := &h.Spans[i]
		if s.First < own.First || s.First == own.First && own.Sum == 0 {
			own.First, own.Sum = s.First, s.Sum
		}
		own.Last = max(own.Last, s.Last)
	}
	h.Spans = h.trim(h.Spans)
}

// Shares reports whether the log has the same entries as another one up to an index, as far as both histories tell.
func (h History) Shares(other History, index uint64) bool {
	return h.Last() >= index && !conflict(h.upTo(index), other.upTo(index))
}

// Contradicts reports whether a log with an entry of the given term and index lacks an entry that is committed here.
func (h History) Contradicts(term, index uint64) bool {
	entry := Span{Term: term, First: index, Last: index}
	return slices.ContainsFunc(h.Spans, func(s Span) bool { return s.First <= h.Commit && s.upTo(h.Commit).contradicts(entry) })
}

// conflict reports whether two logs are known to differ at some index.
func conflict(a, b []Span) bool { return firstConflict(a, b) >= 0 }

// firstConflict returns the index of the first span of a that contradicts b, or -1.
func firstConflict(a, b []Span) int {
	return slices.IndexFunc(a, func(s Span) bool { return slices.ContainsFunc(b, s.contradicts) })
}

// compareLeaders reports whether two logs are known to have a term with the same leader, and one with different leaders.
func compareLeaders(a, b []Span) (same, different bool) {
	var endA, endB int // of the last common term
	for i, s := range a {
		for j, o := range b {
			if s.Term == o.Term {
				same = same || s.First == o.First && s.Sum != 0 && s.Sum == o.Sum
				endA, endB = i+1, j+1
			}
		}
	}
	// Logs that have entries of one leader agree up to those.
	return same, conflict(a[:endA], b[:endB])
}
