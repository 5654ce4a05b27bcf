package keys

import (
	"context"
	"slices"

	"quoin.dev/api/mvccpb"
)

// Summary is what one revision did to a range.
type Summary struct {
	Revision                      int64
	Deleted, Overwritten, Created int64
	// Prefix is what the keys have in common.
	Prefix string
}

// Findings are the latest revisions that deleted or overwrote keys, newest first.
type Findings struct {
	// Searched are the revisions that were read. Earlier ones are compacted, or were not asked for.
	Searched Span
	// Large have at least the requested number of keys, and Any at least one.
	Large, Any []Summary
}

// FindChanges reads the history of a range, and returns up to limit revisions of each kind.
func (s *Store) FindChanges(ctx context.Context, r Range, revisions Span, minKeys int64, limit int) (f Findings, err error) {
	var last Summary
	keep := func(list []Summary, minKeys int64) []Summary {
		if last.Deleted+last.Overwritten < minKeys {
			return list
		}
		return append(list[max(0, len(list)+1-limit):], last)
	}
	finish := func() { f.Large, f.Any = keep(f.Large, minKeys), keep(f.Any, 1) }
	f.Searched = revisions
	f.Searched.First, err = s.scan(ctx, r, revisions, anyResponse, func(e *mvccpb.Event) error {
		if e.Kv.ModRevision != last.Revision {
			finish()
			last = Summary{Revision: e.Kv.ModRevision, Prefix: string(e.Kv.Key)}
		}
		last.Prefix = commonPrefix(last.Prefix, e.Kv.Key)
		switch {
		case e.Type == mvccpb.Event_DELETE:
			last.Deleted++
		case e.IsCreate():
			last.Created++
		default:
			last.Overwritten++
		}
		return nil
	})
	finish()
	slices.Reverse(f.Large)
	slices.Reverse(f.Any)
	return f, err
}
