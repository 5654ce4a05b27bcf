package catalog

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// timeline parses copies ("5") and increments ("6-9"). Each was written offset plus its last revision seconds after 1970.
func timeline(cluster uint64, offset int64, text string) *Timeline {
	t := &Timeline{ID: TimelineID{cluster, 1}}
	for field := range strings.FieldsSeq(text) {
		var first, last int64
		if n, _ := fmt.Sscanf(field, "%d-%d", &first, &last); n == 2 {
			t.Increments = append(t.Increments, NewEntry(time.Unix(offset+last, 0), first, last))
		} else {
			t.Copies = append(t.Copies, &Copy{Entry: NewEntry(time.Unix(offset+first, 0), first, first)})
		}
	}
	t.Sort()
	return t
}

func TestPlan(t *testing.T) {
	one := Catalog{timeline(1, 0, "5 12 40 3-9 6-7 8-14 10-11 15-20 31-35 41-45")}
	restored := Catalog{one[0], timeline(2, 100, "9 10-13")}
	oldest := one[0].Copies[0].ID()
	for name, c := range map[string]struct {
		Catalog
		Selection
		want string
	}{
		"newest":                  {one, Selection{}, "1: 40 41-45 = 45"},
		"overlaps (ebr#1043)":     {one, Selection{Revision: 11}, "1: 5 3-9 8-14 = 11"},
		"a copy alone":            {one, Selection{Copy: oldest}, "1: 5 = 5"},
		"an older base":           {one, Selection{Copy: oldest, Revision: 16}, "1: 5 3-9 8-14 15-20 = 16"},
		"time":                    {one, Selection{At: time.Unix(17, 0)}, "1: 12 8-14 = 14"},
		"gap":                     {one, Selection{Revision: 33}, "revisions 21 to 30 are missing"},
		"time after a gap":        {one, Selection{At: time.Unix(36, 0)}, "--revision 20"},
		"newest after a gap":      {Catalog{timeline(1, 0, "5 6-7 9-9")}, Selection{}, "revisions 8 to 8 are missing"},
		"too early":               {one, Selection{Revision: 4}, "no full copy at or before revision 4"},
		"too late":                {one, Selection{Revision: 46}, "ends at revision 45"},
		"only increments":         {Catalog{timeline(1, 0, "2-3")}, Selection{}, ErrEmpty.Error()},
		"newest after a restore":  {restored, Selection{}, "2: 9 10-13 = 13"},
		"time before a restore":   {restored, Selection{At: time.Unix(99, 0)}, "1: 40 41-45 = 45"},
		"revision in one history": {restored, Selection{Revision: 14}, "1: 12 8-14 = 14"},
		"revision in both":        {restored, Selection{Revision: 12}, "--timeline"},
		"chosen timeline":         {restored, Selection{Revision: 12, Timeline: one[0].ID.String()}, "1: 12 = 12"},
		"two clusters at once":    {Catalog{one[0], timeline(2, 0, "30 50")}, Selection{}, "--timeline"},
	} {
		p, err := c.Plan(c.Selection)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%d: %d ", p.Timeline.ID.Cluster, p.Copy.Last)
			for _, e := range p.Increments {
				got += fmt.Sprintf("%d-%d ", e.First, e.Last)
			}
			got += fmt.Sprint("= ", p.Revision)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestChainUsesAnIncrementThatBeganLongBefore(t *testing.T) {
	long := Entry{First: 1, Last: 100}
	timeline := &Timeline{Increments: []Entry{{First: 2, Last: 2}, {First: 99, Last: 99}, long}}
	timeline.Sort()
	for _, from := range []int64{0, 50, 99} {
		chain, reached := timeline.Chain(from, 100, func(Entry) bool { return true })
		if reached != 100 || len(chain) != 1 || chain[0] != long {
			t.Errorf("from %d: got %v, which reaches %d", from, chain, reached)
		}
	}
}
