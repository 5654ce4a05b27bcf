package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// A Selection says which state to restore. The zero value selects the newest one.
type Selection struct {
	Timeline string
	// Copy is the ID of the full copy to start from. Without Revision and At, no increments are applied to it.
	Copy     string
	Revision int64
	At       time.Time
	// Now lets At disregard dates in the future.
	Now time.Time
}

// A Plan lists what a restore reads, unless an increment fails and others replace it.
type Plan struct {
	Timeline *Timeline
	Copy     *Copy
	// Increments lead from the copy to Revision. Each adds at least one revision; the last may go beyond Revision.
	Increments []Entry
	Revision   int64
}

// ErrEmpty means that a destination has no full copy.
var ErrEmpty = errors.New("found no full copy: check the URL, or create one with `quoin-backup once`")

// ErrAmbiguous means that a selection may mean more than one timeline.
var ErrAmbiguous = errors.New("choose a timeline with --timeline")

// A GapError means that a timeline ends, or lacks increments, before the selected revision.
type GapError struct {
	error
	// Reached is the last revision before that which can be restored. Next is that of the first full copy after it, or 0.
	Reached, Next int64
}

// An OutageError means that the backup was not receiving changes at the selected time.
type OutageError struct {
	// Candidates are the revisions that the cluster may have been at. Last is 0 if the backup does not bound them.
	Candidates Span
}

func (e *OutageError) Error() string {
	if e.Candidates.Last == 0 {
		return fmt.Sprintf("no increments cover that time, so the cluster may have been at revision %d or any later one: "+
			"choose one with --revision; %s", e.Candidates.First, seeList)
	}
	return fmt.Sprintf("the backup received the next writes late, so at that time the cluster may have been at any revision from %d to %d: "+
		"choose one with --revision", e.Candidates.First, e.Candidates.Last)
}

const seeList = "`quoin-backup list` shows what can be restored"

// Plan resolves a selection. It never falls back to an older state than the selected one. For At, it stops at the last increment
// that was complete by then; the caller finds later revisions in the increments that Timeline.Holding returns.
func (c Catalog) Plan(s Selection) (*Plan, error) {
	t, err := c.choose(s)
	if err != nil {
		return nil, err
	}
	switch {
	case s.Revision != 0:
	case !s.At.IsZero():
		if s.Revision, err = t.revisionAt(s); err != nil {
			return nil, err
		}
		if s.Revision == 0 || t.Newest(s.admits) == nil {
			return nil, c.explainNoCopy(s)
		}
	case s.Copy == "":
		s.Revision = t.Head().Last
	}
	base := t.Newest(s.admits)
	return t.Plan(base, cmp.Or(s.Revision, base.Last))
}

func (s Selection) includes(e Entry) bool { return s.At.IsZero() || !e.Time().After(s.At) }

// admits reports whether a restore can start from c.
func (s Selection) admits(c *Copy) bool {
	return (s.Copy == "" || s.Copy == c.ID()) && (s.Revision == 0 || c.Last <= s.Revision) && s.includes(c.Entry)
}

// candidate is a timeline, and the period in which its selected part was written.
type candidate struct {
	*Timeline
	from, to int64
}

// choose returns the timeline that was written last among those that fit s, unless another one could be meant as well.
func (c Catalog) choose(s Selection) (*Timeline, error) {
	var fitting []candidate
	for _, t := range c {
		if (s.Timeline != "" && s.Timeline != t.ID.String()) || t.Newest(s.admits) == nil {
			continue
		}
		one := candidate{Timeline: t, from: math.MaxInt64}
		for e := range t.entries {
			if s.includes(e) {
				one.from, one.to = min(one.from, e.UnixMilli), max(one.to, e.UnixMilli)
			}
		}
		fitting = append(fitting, one)
	}
	if len(fitting) == 0 {
		return nil, c.explainNoCopy(s)
	}
	if s.Revision == 0 && s.At.IsZero() {
		fitting = withoutPredecessors(fitting)
	}
	slices.SortFunc(fitting, func(a, b candidate) int { return cmp.Compare(b.to, a.to) })
	newest := fitting[0]
	fitting = slices.DeleteFunc(fitting, func(other candidate) bool {
		if s.Revision != 0 {
			return other.Head().Last < s.Revision
		}
		laterGeneration := other.ID.Cluster == newest.ID.Cluster && other.ID.Generation > newest.ID.Generation
		return other.to < newest.from && !laterGeneration
	})
	switch len(fitting) {
	case 0:
		return newest.Timeline, nil // Timeline.Plan says how far it goes
	case 1:
		return fitting[0].Timeline, nil
	}
	var names []string
	for _, t := range fitting {
		names = append(names, t.ID.String())
	}
	return nil, fmt.Errorf("the timelines %s overlap, because a cluster was restored or several share the destination: %w",
		strings.Join(names, " and "), ErrAmbiguous)
}

// withoutPredecessors removes the timelines that are known to have stopped before another one began. At least one remains.
func withoutPredecessors(all []candidate) []candidate {
	rest := slices.DeleteFunc(slices.Clone(all), func(old candidate) bool {
		return slices.ContainsFunc(all, func(t candidate) bool { return t.succeeds(old.Timeline) })
	})
	if len(rest) == 0 { // the manifests contradict each other
		return all
	}
	return rest
}

func (c Catalog) explainNoCopy(s Selection) error {
	if !slices.ContainsFunc(c, func(t *Timeline) bool { return len(t.Copies) > 0 }) {
		return ErrEmpty
	}
	what := strings.TrimSpace("full copy " + s.Copy)
	if s.Timeline != "" {
		what += " in timeline " + s.Timeline
	}
	if s.Revision != 0 {
		what += fmt.Sprintf(" at or before revision %d", s.Revision)
	}
	if !s.At.IsZero() {
		what += " taken at or before " + s.At.UTC().Format(time.RFC3339Nano)
		for _, t := range c {
			if _, misdated := t.Misdated(s.Now); misdated && (s.Timeline == "" || s.Timeline == t.ID.String()) {
				return fmt.Errorf("the dates show no %s, but a clock was wrong: use --revision instead of --at; %s", what, seeList)
			}
		}
	}
	return fmt.Errorf("there is no %s: %s", what, seeList)
}

// Plan chooses the fewest increments that lead from base to revision.
func (t *Timeline) Plan(base *Copy, revision int64) (*Plan, error) {
	chain, reached := t.Chain(base.Last, revision, func(Entry) bool { return true })
	if reached < revision {
		gap := &GapError{error: t.explainGap(reached, revision), Reached: reached}
		for _, c := range t.Copies {
			if c.Last > revision && (gap.Next == 0 || c.Last < gap.Next) {
				gap.Next = c.Last
			}
		}
		return nil, gap
	}
	return &Plan{Timeline: t, Copy: base, Increments: chain, Revision: revision}, nil
}

// Chain returns the fewest usable increments that lead from one revision to another, or as far as possible.
func (t *Timeline) Chain(from, to int64, usable func(Entry) bool) (chain []Entry, reached int64) {
	reached = from
	for rest := t.incrementsFrom(from + 1); reached < to; {
		var best Entry
		for ; len(rest) > 0 && rest[0].First <= reached+1; rest = rest[1:] {
			if rest[0].Last > best.Last && usable(rest[0]) {
				best = rest[0]
			}
		}
		if best.Last <= reached {
			break
		}
		chain, reached = append(chain, best), best.Last
	}
	return chain, reached
}

func (t *Timeline) explainGap(reached, wanted int64) error {
	if head := t.Head().Last; wanted > head {
		return fmt.Errorf("revision %d is not backed up: timeline %s ends at revision %d; %s", wanted, t.ID, head, seeList)
	}
	end := wanted
	if i := slices.IndexFunc(t.Increments, func(e Entry) bool { return e.First > reached }); i >= 0 {
		end = min(end, t.Increments[i].First-1)
	}
	return fmt.Errorf("the increments for revisions %d to %d are missing: they were deleted or never made; --revision %d selects the last state before them",
		reached+1, end, reached)
}

// MissedWritesAfter reports whether a continuous backup has gone on after a revision that no increment follows. A timeline of only
// full copies is not meant to have the writes between them.
func (t *Timeline) MissedWritesAfter(revision int64) bool {
	return len(t.Increments) > 0 && t.Head().Last > revision && len(t.Holding(revision+1)) == 0
}

// Holding returns the increments that hold a revision.
func (t *Timeline) Holding(revision int64) (increments []Entry) {
	for _, e := range t.incrementsFrom(revision) {
		if e.First > revision {
			break
		}
		if revision <= e.Last {
			increments = append(increments, e)
		}
	}
	return increments
}

// RecordedHash returns the cluster's hash at the plan's revision, if a full copy has recorded it; or nil.
func (p *Plan) RecordedHash() *Hash {
	if p.Copy.Last == p.Revision {
		return p.Copy.Hash
	}
	if c := p.Timeline.Newest(func(c *Copy) bool { return c.Last == p.Revision && c.Hash != nil }); c != nil {
		return c.Hash
	}
	return nil
}
