package keys

import (
	"context"
	"errors"
	"fmt"

	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
)

// A CompactedError means that the cluster no longer has a revision, and that there is no copy to read instead.
type CompactedError struct{ Revision int64 }

func (e *CompactedError) Error() string { return fmt.Sprintf("revision %d is compacted", e.Revision) }

// ErrNotInCopy matches the errors of Undo.Copy which mean that the copy ends, or has a gap, before the revision.
var ErrNotInCopy = errors.New("the copy does not have that revision")

// Undo describes the changes to revert.
type Undo struct {
	Options
	Keys Range
	// Revisions must exist, and must not include the first revision of a store, which has no changes.
	Revisions Revisions
	// Copy returns a snapshot or a backup that has a compacted revision, and has passed CheckCopy. It may be nil.
	Copy func(ctx context.Context, revision int64) (*Store, error)
	// History reads later deletions from the same copy. It may be nil. Only Plan calls it.
	History History
}

// Plan finds the writes that return each key that the revisions have changed to its state before them. It skips the keys that
// any other revision has written since. The caller closes the plan.
func (u Undo) Plan(ctx context.Context, s *Store) (p *Plan, err error) {
	if len(u.Revisions) == 0 {
		return newPlan(u.Keys, 0, u.Options), nil
	}
	err = RestartIfCompacted(func() error {
		p = newPlan(u.Keys, u.Revisions.Bounds().Last, u.Options)
		p.history = u.History
		err := (&undoer{Undo: u, store: s, plan: p, others: keySet{}, shared: keySet{}}).run(ctx)
		if err != nil {
			p.Close()
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return p, nil
}

// An undoer is one attempt to plan.
type undoer struct {
	Undo
	store *Store
	plan  *Plan
	// others were written in the gaps between the revisions, and shared also in the revisions.
	others, shared keySet
}

func (u *undoer) run(ctx context.Context) error {
	span := u.Revisions.Bounds()
	after, err := u.storeWith(ctx, span.Last)
	afterRevision := span.Last
	// Without a copy, the earlier revision is compacted too, and the error should name that one.
	if _, noCopy := errors.AsType[*CompactedError](err); noCopy || errors.Is(err, ErrNotInCopy) {
		// The current keys tell which were written in the span, but not when the missing ones were deleted.
		after, afterRevision = u.store, 0
	} else if err != nil {
		return err
	}
	before, err := u.storeWith(ctx, span.First-1)
	switch {
	case err != nil:
		return err
	case before == u.store:
		if err := u.survey(ctx); err != nil || u.plan.keys == (Range{}) {
			return err
		}
	case len(u.Revisions) > 1:
		return errors.New("the revisions are compacted, so those between them cannot be told apart; undo one span at a time, the last one first")
	}
	keys := u.plan.keys
	current := &cursor{reader: u.store.Reader(keys, 0)}
	return Diff(ctx, before.Reader(keys, span.First-1), after.Reader(keys, afterRevision, client.WithKeysOnly()), func(c Change) error {
		if c.Old == nil && c.New.CreateRevision > span.Last || u.others.has(c.Key()) && !u.shared.has(c.Key()) {
			return nil
		}
		now, err := current.seek(ctx, c.Key())
		if err != nil {
			return err
		}
		return u.revert(ctx, c, now)
	})
}

// storeWith returns the cluster if it still has a revision, and otherwise a copy.
func (u *undoer) storeWith(ctx context.Context, revision int64) (*Store, error) {
	switch available, err := u.store.has(ctx, u.Keys, revision); {
	case err != nil:
		return nil, err
	case available:
		return u.store, nil
	case u.Copy == nil:
		return nil, &CompactedError{revision}
	}
	return u.Copy(ctx, revision)
}

// survey reads the events of the revisions. It narrows the plan's range to their keys, so that a small mistake is undone quickly in
// a large store, and finds the keys that were written in the gaps.
func (u *undoer) survey(ctx context.Context) error {
	var changed Range
	maxBytes := smallResponse
	if len(u.Revisions) > 1 {
		maxBytes = anyResponse
	}
	err := u.eachEvent(ctx, u.Keys, maxBytes, func(kv *mvccpb.KeyValue) error {
		if !u.Revisions.contains(kv.ModRevision) {
			return u.others.add(kv.Key)
		}
		changed = changed.extend(kv.Key)
		return nil
	})
	if isTooLarge(err) && maxBytes == smallResponse { // the whole range is compared instead
		return nil
	}
	if u.plan.keys = changed; err != nil || len(u.others) == 0 || changed == (Range{}) {
		return err
	}
	return u.eachEvent(ctx, changed, maxBytes, func(kv *mvccpb.KeyValue) error {
		if u.Revisions.contains(kv.ModRevision) && u.others.has(kv.Key) {
			return u.shared.add(kv.Key)
		}
		return nil
	})
}

func (u *undoer) eachEvent(ctx context.Context, r Range, maxBytes int, visit func(*mvccpb.KeyValue) error) error {
	span := u.Revisions.Bounds()
	first, err := u.store.scan(ctx, r, span, maxBytes, func(e *mvccpb.Event) error { return visit(e.Kv) })
	if err == nil && first != span.First {
		return rpctypes.ErrCompacted
	}
	return err
}

// revert plans the write that takes back a change, given the key's present state.
func (u *undoer) revert(ctx context.Context, c Change, now *mvccpb.KeyValue) error {
	w := Write{Key: string(c.Key()), Value: string(c.Old.GetValue()), Lease: c.Old.GetLease(), Delete: c.Old == nil}
	deletedSince := c.New != nil && now == nil
	if !w.isDone(now) && (deletedSince || u.shared.has(c.Key())) {
		return u.plan.skip(&u.plan.Counts, w.Key, WrittenSince)
	}
	return u.plan.consider(ctx, u.store, w, now)
}
