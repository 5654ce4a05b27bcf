package catalog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const year = 365 * day

func hour(n int64) time.Time { return time.Unix(1_800_000_000+3600*n, 0) }

// store adds a good copy to a timeline of cat.
func store(cat Catalog, t *Timeline, at time.Time, revision int64) *Copy {
	c := &Copy{Entry: NewEntry(at, revision, revision), Manifest: Manifest{Order: cat.NextOrder(t.ID)}}
	verified(c, revision, "")
	t.Copies = append(t.Copies, c)
	t.Sort()
	return c
}

func TestRetentionWithAWrongClock(t *testing.T) {
	for name, wrong := range map[string]func(int64) bool{
		"once":       func(h int64) bool { return h == 60 },
		"for hours":  func(h int64) bool { return h >= 60 && h < 70 },
		"one of two": func(h int64) bool { return h >= 60 && h < 70 && h%2 == 0 },
		"for good":   func(h int64) bool { return h >= 60 },
	} {
		for _, offset := range []time.Duration{year, -year, 2 * day, -2 * day} {
			line := new(Timeline)
			for h := int64(1); h < 200; h++ {
				now := hour(h)
				if wrong(h) {
					now = now.Add(offset)
				}
				line.Increments = append(line.Increments, NewEntry(now, 2*h-1, 2*h))
				store(Catalog{line}, line, now, 2*h)
				left := prune(Policy{{Age: day}}, line, now)
				// Misdated backups may expire early by as long as the clock was wrong.
				for r := 2 * max(1, h-14); r <= 2*h; r++ {
					if _, err := (Catalog{line}).Plan(Selection{Revision: r}); err != nil {
						t.Fatalf("%s by %v, hour %d: %v; left: %v", name, offset, h, err, left)
					}
				}
			}
			if len(line.Copies) > 28 || len(line.Increments) > 28 {
				t.Errorf("%s by %v: %d copies and %d increments remain", name, offset, len(line.Copies), len(line.Increments))
			}
		}
	}
}

func TestMinimumOfCopiesSurvivesAnyDates(t *testing.T) {
	line := new(Timeline)
	for i := range int64(5) {
		store(Catalog{line}, line, hour(10_000*i), i+1)
	}
	if left := prune(Policy{{Age: day}}, line, hour(90_000)); !slices.Equal(left, []int64{3, 4, 5}) {
		t.Errorf("left %v", left)
	}
}

func TestNewestDoesNotDependOnDates(t *testing.T) {
	old, restored := &Timeline{ID: TimelineID{1, 1}}, &Timeline{ID: TimelineID{2, 1}}
	cat := Catalog{old, restored}
	for i, line := range []*Timeline{old, old, restored, restored} {
		c := store(cat, line, hour(int64(-100*i)), 5)
		if p, err := cat.Plan(Selection{}); err != nil || p.Copy != c {
			t.Fatalf("copy %d: got %+v, %v", i, p, err)
		}
	}
	store(cat, old, hour(-250), 6)
	if _, err := cat.Plan(Selection{}); !strings.Contains(fmt.Sprint(err), "--timeline") {
		t.Errorf("with two active clusters: %v", err)
	}
}

func TestLastVerdictCountsWhateverItsClock(t *testing.T) {
	line := timeline(1, 0, "5")
	c := line.Copies[0]
	for i, failure := range []string{"", "truncated", ""} {
		c.Verifications = append(c.Verifications, Verification{Entry: c.NextVerification(hour(int64(-i)), 5), Error: failure})
		if line.Sort(); c.Good() != (failure == "") {
			t.Errorf("verification %d does not count", i)
		}
	}
}

func TestPointInTimeWithAWrongClock(t *testing.T) {
	for _, c := range []struct {
		third, at int64 // the copies are made at the hours 10, 20, 30 and 40, and the third one is dated like this
		want      string
	}{
		{30, 35, "= 3"}, {-9000, 15, "= 1"}, {-9000, 45, "= 4"}, {-9000, 5, "no full copy"}, {9000, 45, "= 4"}, {12, 15, "revision 1 or 3"},
	} {
		line := new(Timeline)
		for i, h := range []int64{10, 20, c.third, 40} {
			store(Catalog{line}, line, hour(h), int64(i+1))
		}
		p, err := Catalog{line}.Plan(Selection{At: hour(c.at), Now: hour(50)})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint("= ", p.Revision)
		}
		if _, misdated := line.Misdated(hour(50)); !strings.Contains(got, c.want) || misdated != (c.third != 30) {
			t.Errorf("%+v: got %s, misdated: %v", c, got, misdated)
		}
	}
}

func TestFirstCopyDatedAhead(t *testing.T) {
	for first, misdated := range map[int64]bool{1: false, 25: true} {
		line := &Timeline{Increments: []Entry{NewEntry(hour(2), 2, 2)}}
		store(Catalog{line}, line, hour(first), 1)
		for _, now := range []int64{10, 50} {
			_, err := Catalog{line}.Plan(Selection{At: hour(first / 5), Now: hour(now)})
			if err == nil || strings.Contains(err.Error(), "--revision") != misdated {
				t.Errorf("first copy at hour %d, at hour %d: %v", first, now, err)
			}
		}
	}
}
