package rebuild

import (
	"context"
	"fmt"
	"slices"
	"time"

	"quoin.dev/backup/internal/archive"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/increment"
)

// Resolve is like Catalog.Plan, but finds the exact revision for a time: the last one that had been received by then. It returns a
// *catalog.OutageError if the next one may have been written by then too.
func Resolve(ctx context.Context, a *archive.Archive, cat catalog.Catalog, s catalog.Selection) (*catalog.Plan, error) {
	s.Now = time.Now()
	p, err := cat.Plan(s)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", a.Store, err)
	}
	if s.At.IsZero() {
		return p, nil
	}
	holding := p.Timeline.Holding(p.Revision + 1)
	increments, failures, err := a.Increments(ctx, p.Timeline.ID, holding)
	if err != nil {
		return nil, err
	}
	var read []*archive.Increment
	last, backdated := p.Revision, p.Timeline.Backdated(s.Now)
	err = a.Replay(ctx, increments, func(inc *archive.Increment, show func(increment.Visitor) error) error {
		if err := show(increment.Visitor{Revision: func(revision int64, received time.Time) {
			if !received.After(s.At) && !backdated(revision, received) {
				last = max(last, revision)
			}
		}}); err != nil {
			failures[inc.Entry] = err
		} else {
			read = append(read, inc)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(holding) > 0 && len(failures) == len(holding) { // each of them covers the time, so one is enough
		return nil, blameIncrements(failures[holding[0]], p.Revision)
	}
	if err := checkOutage(read, last); err != nil && !p.Timeline.WasIdle(last, s.At, s.Now) {
		return nil, err
	}
	return p.Timeline.Plan(p.Copy, last)
}

// checkOutage fails if the revision after last was late for all increments that hold it.
func checkOutage(increments []*archive.Increment, last int64) error {
	var bounds []int64
	for _, inc := range increments {
		switch {
		case inc.Last <= last:
		case inc.Late.Contains(last + 1):
			bounds = append(bounds, inc.Late.Last)
		default:
			return nil
		}
	}
	if len(bounds) == 0 {
		return nil
	}
	return &catalog.OutageError{Candidates: catalog.Span{First: last, Last: slices.Min(bounds)}}
}
