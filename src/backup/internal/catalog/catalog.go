// Package catalog decides, from manifests alone, what can be restored and what may be deleted. It does no I/O.
package catalog

import (
	"fmt"
	"slices"
	"sort"
)

// A TimelineID names one history, in which each revision has one content. A cluster that is restored or wiped reuses revisions and
// may keep its ID, so it begins the next generation.
type TimelineID struct {
	Cluster    uint64
	Generation int
}

func (id TimelineID) String() string { return fmt.Sprintf("%016x-%d", id.Cluster, id.Generation) }

// A Timeline holds what is stored of one history. Increments do not belong to a full copy: they extend any copy that they adjoin.
// They overlap if several processes wrote them, and leave a gap where a compaction came first.
type Timeline struct {
	ID         TimelineID
	Copies     []*Copy // by revision, then in the order of writing
	Increments []Entry // by first revision
	// Idle notes say that the cluster was still at a revision at their time. They date the start of an outage of the backup.
	Idle []Entry

	longest int64 // the most revisions in one increment; 0 before Sort
}

// Sort establishes the order of the copies, their verifications and the increments.
func (t *Timeline) Sort() {
	slices.SortFunc(t.Increments, byRevision)
	for _, e := range t.Increments {
		t.longest = max(t.longest, e.Last-e.First+1)
	}
	t.sortCopies()
	for _, c := range t.Copies {
		slices.SortFunc(c.Verifications, func(a, b Verification) int { return byTime(a.Entry, b.Entry) })
	}
}

// incrementsFrom returns the increments without most of those that end before a revision.
func (t *Timeline) incrementsFrom(revision int64) []Entry {
	if t.longest == 0 {
		return t.Increments
	}
	i := sort.Search(len(t.Increments), func(i int) bool { return t.Increments[i].First > revision-t.longest })
	return t.Increments[i:]
}

// entries yields the copies and the increments.
func (t *Timeline) entries(yield func(Entry) bool) {
	for _, c := range t.Copies {
		if !yield(c.Entry) {
			return
		}
	}
	slices.Values(t.Increments)(yield)
}

// Head returns the copy or increment with the highest revision, or the zero Entry.
func (t *Timeline) Head() (head Entry) {
	for e := range t.entries {
		if e.Last > head.Last || (e.Last == head.Last && e.UnixMilli > head.UnixMilli) {
			head = e
		}
	}
	return head
}

// Newest returns the last copy that satisfies ok, or nil.
func (t *Timeline) Newest(ok func(*Copy) bool) *Copy {
	for _, c := range slices.Backward(t.Copies) {
		if ok(c) {
			return c
		}
	}
	return nil
}

// Reach returns the last increment that follows c without a gap, or c's own entry.
func (t *Timeline) Reach(c *Copy) Entry { return t.Reaches()(c) }

// Reaches returns Reach for many copies: it reads the increments only once.
func (t *Timeline) Reaches() func(*Copy) Entry {
	type run struct { // of increments without a gap
		first int64
		end   Entry
	}
	var runs []run
	for _, e := range t.Increments {
		if last := len(runs) - 1; last < 0 || e.First > runs[last].end.Last+1 {
			runs = append(runs, run{e.First, e})
		} else if e.Last > runs[last].end.Last {
			runs[last].end = e
		}
	}
	return func(c *Copy) Entry {
		i := sort.Search(len(runs), func(i int) bool { return runs[i].end.Last > c.Last })
		if i == len(runs) || runs[i].first > c.Last+1 {
			return c.Entry
		}
		return runs[i].end
	}
}

// A Catalog holds the timelines of a destination.
type Catalog []*Timeline

// Timeline returns a timeline, which is empty if nothing of it is stored.
func (c Catalog) Timeline(id TimelineID) *Timeline {
	if i := slices.IndexFunc(c, func(t *Timeline) bool { return t.ID == id }); i >= 0 {
		return c[i]
	}
	return &Timeline{ID: id}
}

// Current returns the last generation of a cluster.
func (c Catalog) Current(cluster uint64) *Timeline {
	id := TimelineID{cluster, 1}
	for _, t := range c {
		if t.ID.Cluster == cluster {
			id.Generation = max(id.Generation, t.ID.Generation)
		}
	}
	return c.Timeline(id)
}

// HighestRevision returns the highest revision of any timeline.
func (c Catalog) HighestRevision() (revision int64) {
	for _, t := range c {
		revision = max(revision, t.Head().Last)
	}
	return revision
}
