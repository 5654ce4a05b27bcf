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
	p, err := cat.Plan(s)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", a.Store, err)
	}
	if s.At.IsZero() {
		return p, nil
	}
	increments, err := a.Increments(ctx, p.Timeline.ID, p.Timeline.Holding(p.Revision+1))
	if err != nil {
		return nil, blameIncrements(err, p.Revision)
	}
	last := p.Revision
	err = a.Replay(ctx, increments, increment.Visitor{Revision: func(revision int64, received time.Time) {
		if !received.After(s.At) {
			last = max(last, revision)
		}
	}}, func(catalog.Entry) error { return nil })
	if err != nil {
		return nil, blameIncrements(err, p.Revision)
	}
	return p.Timeline.Plan(p.Copy, last)
}
