package archive

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"quoin.dev/backup/internal/catalog"
)

// Delete deletes full copies with their verifications, and increments. It continues after one that cannot be deleted, and returns how
// many those were along with the first error. Increments with a damaged manifest stay.
func (a *Archive) Delete(ctx context.Context, t catalog.TimelineID, copies []*catalog.Copy, increments []catalog.Entry) (failed int, err error) {
	var mu sync.Mutex // guards the results
	var tolerated tolerance
	// Copies go first, so that list never shows one whose increments are half deleted.
	each := func(n int, remove func(ctx context.Context, i int) error) error {
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(parallelRequests)
		for i := range n {
			g.Go(func() error {
				failure := remove(ctx, i)
				if failure == nil {
					return nil
				}
				mu.Lock()
				defer mu.Unlock()
				if failed++; err == nil {
					err = failure
				}
				if tolerated.allows(ctx, failure) {
					return nil
				}
				return failure
			})
		}
		return g.Wait()
	}
	if each(len(copies), func(ctx context.Context, i int) error { return a.deleteCopy(ctx, t, copies[i]) }) != nil {
		return failed + len(increments), err
	}
	_ = each(len(increments), func(ctx context.Context, i int) error { return a.deleteIncrement(ctx, t, increments[i]) }) // err has it
	return failed, err
}

func (a *Archive) deleteCopy(ctx context.Context, t catalog.TimelineID, c *catalog.Copy) error {
	name := manifestName{t, kindFull, c.Entry}
	rest := []string{c.Object}
	if c.Unreadable != nil {
		rest = name.possibleObjects()
	}
	for _, v := range c.Verifications {
		rest = append(rest, manifestName{t, kindVerification, v.Entry}.String())
	}
	for _, e := range c.UnreadVerifications {
		if len(c.Verifications) == 0 && c.Withheld { // otherwise it may be all that speaks against another copy
			rest = append(rest, manifestName{t, kindVerification, e}.String())
		}
	}
	if err := a.deleteInOrder(ctx, name.String(), rest...); err != nil {
		return fmt.Errorf("full copy %s: %w", c.ID(), err)
	}
	return nil
}

func (a *Archive) deleteIncrement(ctx context.Context, t catalog.TimelineID, e catalog.Entry) error {
	name := manifestName{t, kindIncrement, e}
	switch d, err := a.read(ctx, name); {
	case err == nil:
		return a.deleteInOrder(ctx, name.String(), d.Object)
	case IsDamage(err):
		return nil
	case errors.Is(err, ErrNewerFormat):
		return err
	}
	return a.deleteInOrder(ctx, name.String(), name.possibleObjects()...) // the name is enough to know that it has expired
}

// Discard deletes the object of a copy that was uploaded and never committed, even if ctx has ended.
func (a *Archive) Discard(ctx context.Context, c *catalog.Copy) error {
	return a.deleteInOrder(context.WithoutCancel(ctx), c.Object)
}

const deleteTimeout = 30 * time.Second

// deleteInOrder deletes the rest only if first is gone. It does not stop halfway when ctx ends, which would leave an object without
// a manifest.
func (a *Archive) deleteInOrder(ctx context.Context, first string, rest ...string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deleteTimeout)
	defer cancel()
	err := a.Store.Delete(ctx, first)
	if err != nil {
		return err
	}
	for _, name := range rest {
		err = errors.Join(err, a.Store.Delete(ctx, name))
	}
	return err
}
