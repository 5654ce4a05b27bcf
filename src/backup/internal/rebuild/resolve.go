package rebuild

import (
	"context"
	"fmt"
	"time"

	"quoin.dev/backup/internal/archive"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/increment"
)

// Resolve is like Catalog.Plan, but finds the exact revision for a time: the last one that had been received by then.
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
	last, backdated := p.Revision, p.Timeline.Backdated(s.Now)
	err = a.Replay(ctx, increments, func(inc *archive.Increment, read func(increment.Visitor) error) error {
		if err := read(increment.Visitor{Revision: func(revision int64, received time.Time) {
			if !received.After(s.At) && !backdated(revision, received) {
				last = max(last, revision)
			}
		}}); err != nil {
			failures[inc.Entry] = err
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(holding) > 0 && len(failures) == len(holding) { // each of them covers the time, so one is enough
		return nil, blameIncrements(failures[holding[0]], p.Revision)
	}
	return p.Timeline.Plan(p.Copy, last)
}
