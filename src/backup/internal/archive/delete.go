package archive

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"quoin.dev/backup/internal/catalog"
)

// DeleteCopy deletes a full copy and its verifications.
func (a *Archive) DeleteCopy(ctx context.Context, t catalog.TimelineID, c *catalog.Copy) error {
	names := []string{manifestName{t, kindFull, c.Entry}.String(), c.Object}
	for _, v := range c.Verifications {
		names = append(names, manifestName{t, kindVerification, v.Entry}.String())
	}
	return a.deleteInOrder(ctx, names...)
}

// Discard deletes the object of a copy that was uploaded and never committed, even if ctx has ended.
func (a *Archive) Discard(ctx context.Context, c *catalog.Copy) error {
	return a.deleteInOrder(context.WithoutCancel(ctx), c.Object)
}

// DeleteIncrements deletes increments, except those whose manifest cannot be read.
func (a *Archive) DeleteIncrements(ctx context.Context, t catalog.TimelineID, increments []catalog.Entry) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelRequests)
	for _, e := range increments {
		g.Go(func() error {
			name := manifestName{t, kindIncrement, e}
			d, err := a.read(ctx, name)
			if IsDamage(err) {
				return nil
			}
			if err != nil {
				return err
			}
			return a.deleteInOrder(ctx, name.String(), d.Object)
		})
	}
	return g.Wait()
}

const deleteTimeout = 30 * time.Second

// deleteInOrder does not stop halfway when ctx ends, which would leave an object without a manifest.
func (a *Archive) deleteInOrder(ctx context.Context, names ...string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deleteTimeout)
	defer cancel()
	for _, name := range names {
		if err := a.Store.Delete(ctx, name); err != nil {
			return err
		}
	}
	return nil
}
