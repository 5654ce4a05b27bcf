package catalog

import (
	"errors"
	"testing"
	"time"
)

func TestEvidentTimeline(t *testing.T) {
	// later returns a timeline of one copy, which was written offset plus its revision seconds after 1970.
	later := func(offset int64, revision string, raftIndex uint64, compacted int64) *Timeline {
		line := timeline(uint64(offset), offset, revision)
		line.Copies[0].RaftIndex, line.Copies[0].CompactRevision = raftIndex, compacted
		return line
	}
	old, empty := timeline(1, 0, "5 6-20"), later(100, "2", 5, 0)
	for name, c := range map[string]struct {
		Catalog
		Selection
		asks bool
	}{
		"one timeline":                     {Catalog: Catalog{old}},
		"started empty":                    {Catalog: Catalog{old, empty}, asks: true},
		"started empty, and has caught up": {Catalog: Catalog{old, later(100, "900", 905, 800)}, asks: true},
		"busy while it was copied":         {Catalog: Catalog{old, later(100, "900", 800, 0)}, asks: true},
		"restored without a bump":          {Catalog: Catalog{old, later(100, "20", 4, 0)}, asks: true},
		"bumped too little":                {Catalog: Catalog{old, later(100, "15", 4, 15)}, asks: true},
		"bumped":                           {Catalog: Catalog{old, later(100, "1020", 4, 1020)}},
		"bumped after starting empty":      {Catalog: Catalog{old, empty, later(200, "1020", 4, 1020)}},
		"started empty after a bump":       {Catalog: Catalog{old, later(100, "1020", 4, 1020), later(2000, "2", 5, 0)}, asks: true},
		"the earlier one has no data":      {Catalog: Catalog{timeline(1, 0, "1"), empty}},
		"a time before the loss":           {Catalog: Catalog{old, empty}, Selection: Selection{At: time.Unix(50, 0)}},
		"a time after the loss":            {Catalog: Catalog{old, empty}, Selection: Selection{At: time.Unix(200, 0)}, asks: true},
		"a revision of the old cluster":    {Catalog: Catalog{old, empty}, Selection: Selection{Revision: 20}},
		"a revision of the empty one":      {Catalog: Catalog{old, empty}, Selection: Selection{Revision: 2}, asks: true},
		"a timeline":                       {Catalog: Catalog{old, empty}, Selection: Selection{Timeline: empty.ID.String()}},
		"a copy":                           {Catalog: Catalog{old, empty}, Selection: Selection{Copy: empty.Copies[0].ID()}},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := c.Plan(c.Selection)
			if err != nil {
				t.Fatal(err)
			}
			if err := c.CheckEvident(c.Selection, p.Timeline); errors.Is(err, ErrAmbiguous) != c.asks {
				t.Errorf("got %v", err)
			}
		})
	}
}
