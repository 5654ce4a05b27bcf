package archive

/*
Without retention, a timeline gains millions of manifests a year. A writer needs only its end: the last few full copies by revision, and
what follows the first of them. A directory yields all names cheaply. A bucket yields a thousand per request, sorted by kind and then by
date. So the listing takes the names of all copies, and skips the increments, verifications and idle notes from long before the last ones.

The head must not be among those, although a wrong clock can give it any date. Therefore:

  - The listing continues dateMargin before the earliest of the last copies, and of the reader's own time.
  - A writer that dates an increment half of that margin before a copy first stores a note, which moves that point back.
  - Older versions store no notes, but the next full copy with their clock has the same effect. Until then, a missed increment is like
    one that arrives just after a listing: a restore checks every joint, and refuses to mix histories.
*/

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"quoin.dev/backup/internal/catalog"
)

const (
	recentCopies = 8
	dateMargin   = 24 * time.Hour
	// skipAfter is how many old names of one kind are listed before a skip is worth its request.
	skipAfter = 2000
)

// LoadRecent is like Load, but returns only the end of each timeline: its last copies, and the increments that reach the first of them.
// That is enough to extend a timeline, and not enough to decide what has expired.
func (a *Archive) LoadRecent(ctx context.Context) (catalog.Catalog, error) {
	a.recent.Lock()
	defer a.recent.Unlock()
	l := &recentListing{now: time.Now(), tails: map[string]*tail{}}
	if err := a.Store.Scan(ctx, manifestDir, l.add); err != nil {
		return nil, err
	}
	var cat catalog.Catalog
	var names []manifestName
	for _, t := range l.tails {
		t.trim()
		cat = append(cat, &catalog.Timeline{ID: t.id, Increments: t.entries[kindIncrement]})
		names = append(names, t.documents(l.now)...)
		if copies := t.entries[kindFull]; len(copies) > 0 {
			a.listedDates.Store(t.id, slices.MaxFunc(copies, byDate).Time())
		}
	}
	return a.complete(ctx, &a.recent, cat, names)
}

// noteBackdated makes sure that LoadRecent will list an increment. One note also covers the later increments.
func (a *Archive) noteBackdated(ctx context.Context, inc *Increment) error {
	listed, ok := a.listedDates.Load(inc.timeline)
	if !ok || inc.Time().After(listed.(time.Time).Add(-dateMargin/2)) {
		return nil
	}
	err := a.write(ctx, manifestName{inc.timeline, kindBackdated, inc.Entry}, document{})
	if err == nil {
		a.listedDates.CompareAndSwap(inc.timeline, listed, inc.Time())
	}
	return err
}

// A recentListing collects the ends of the timelines from names in any order.
type recentListing struct {
	now   time.Time
	tails map[string]*tail // by directory
}

func (l *recentListing) add(text string) (skipTo string) {
	dir := text[:strings.LastIndexByte(text, '/')+1]
	t := l.tails[dir]
	if t == nil || lastRevision(text) >= t.floor { // parsing every name would take most of the time
		name, ok := parseName(text)
		if !ok {
			return ""
		}
		if t == nil {
			t = &tail{id: name.timeline, entries: map[string][]catalog.Entry{}, seen: map[string]int{}}
			l.tails[dir] = t
		}
		t.add(name)
	}
	kind, _, _ := strings.Cut(text[len(dir):], "_")
	if t.floor == 0 || (kind != kindIdle && kind != kindIncrement && kind != kindVerification) {
		return ""
	}
	t.seen[kind]++
	if t.seen[kind] != skipAfter {
		return ""
	}
	t.trim()
	return dir + kind + "_" + t.since(l.now).UTC().Format(catalog.IDTimeLayout)
}

// lastRevision returns Entry.Last if text is the name of a manifest.
func lastRevision(text string) int64 {
	last, _ := strconv.ParseInt(strings.TrimSuffix(text[strings.LastIndexByte(text, '_')+1:], ".json"), 10, 64)
	return last
}

// A tail holds the entries of a timeline that reach floor. Until the next trim, it holds some others too.
type tail struct {
	id      catalog.TimelineID
	floor   int64                      // the revision of the first of the last recentCopies copies; 0 if there are no more than that
	highest []int64                    // the revisions of those copies, in ascending order
	entries map[string][]catalog.Entry // by kind
	seen    map[string]int             // the number of names, by kind
}

func (t *tail) add(name manifestName) {
	t.entries[name.kind] = append(t.entries[name.kind], name.entry)
	if name.kind != kindFull {
		return
	}
	t.highest = append(t.highest, name.entry.Last)
	slices.Sort(t.highest)
	if len(t.highest) > recentCopies {
		t.highest = t.highest[1:]
		t.floor = t.highest[0]
	}
}

func (t *tail) trim() {
	for kind, entries := range t.entries {
		t.entries[kind] = slices.DeleteFunc(entries, func(e catalog.Entry) bool { return e.Last < t.floor })
	}
	slices.SortFunc(t.entries[kindFull], func(a, b catalog.Entry) int { return cmp.Or(cmp.Compare(a.Last, b.Last), byDate(a, b)) })
}

func byDate(a, b catalog.Entry) int { return cmp.Compare(a.UnixMilli, b.UnixMilli) }

// copies returns the last copies of a trimmed tail. All copies of an idle cluster have one revision. Those from the future then must not
// displace the one that this process has just made, so they do not count.
func (t *tail) copies(now time.Time) []catalog.Entry {
	all := t.entries[kindFull]
	first := len(all)
	for counted := 0; first > 0 && counted < recentCopies; {
		first--
		if !all[first].Time().After(now) {
			counted++
		}
	}
	return all[first:]
}

// since returns the date from which a trimmed tail must be listed.
func (t *tail) since(now time.Time) time.Time {
	earliest := now.UnixMilli()
	for _, e := range slices.Concat(t.copies(now), t.entries[kindBackdated]) {
		earliest = min(earliest, e.UnixMilli)
	}
	return time.UnixMilli(earliest).Add(-dateMargin)
}

// documents returns the manifests to read of a trimmed tail.
func (t *tail) documents(now time.Time) (names []manifestName) {
	copies, since := t.copies(now), t.since(now)
	for _, e := range copies {
		names = append(names, manifestName{t.id, kindFull, e})
	}
	for _, e := range t.entries[kindVerification] {
		ofOmittedCopy := e.First == t.floor && len(copies) < len(t.entries[kindFull]) && e.Time().Before(since)
		if e.First >= t.floor && !ofOmittedCopy {
			names = append(names, manifestName{t.id, kindVerification, e})
		}
	}
	return names
}
