package standing

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/errs"
)

// ErrOutvoted is errs.ErrDiffers, if a majority of all voters agrees on other data, in its keys and its apply.Digest alike.
var ErrOutvoted = fmt.Errorf("%w", errs.ErrDiffers)

// reviewInterval is how often a member that is not sound checks whether it can be confirmed or repaired now.
const reviewInterval = time.Minute

// Run compares the data with the peers' once ready is closed, and again whenever it is in doubt. It returns when ctx is done, or when
// the member has to stop.
func (k *Keeper) Run(ctx context.Context, ready <-chan struct{}) {
	policy := k.State().policy
	if policy != Unchecked {
		if k.Stopper.Await(ctx, ready) != nil {
			return
		}
		k.first, _ = k.review(ctx, policy == Repair)
		if ctx.Err() != nil {
			return
		}
	}
	close(k.decided)
	k.Health.SetCompared()
	ticker := time.NewTicker(reviewInterval)
	defer ticker.Stop()
	for done := k.first != nil || policy.PrefersAlarm(); !done; {
		select {
		case <-ctx.Done():
			return
		case <-k.wake:
		case <-ticker.C:
		}
		if s := k.State(); (s.Status != Sound || s.Contested) && (s.Status != Outvoted || k.mayRepair()) {
			_, done = k.review(ctx, true)
		}
	}
}

// First waits for the result of the comparison at startup. An existing result is returned even if ctx is done.
func (k *Keeper) First(ctx context.Context) error {
	select {
	case <-k.decided:
	default:
		if err := k.Stopper.Await(ctx, k.decided); err != nil {
			return err
		}
	}
	return k.first
}

// review makes one comparison, and returns its result. A running member begins its repair only here, just after its peers have responded.
func (k *Keeper) review(ctx context.Context, binding bool) (result error, repairs bool) {
	e, err := k.compare(ctx, binding)
	if ctx.Err() != nil {
		return ctx.Err(), false
	}
	if e == Dispute {
		k.send(e, fmt.Errorf("%w: %w", errs.ErrUnconfirmed, err))
		return err, false
	}
	k.Send(e)
	switch status := k.State().Status; {
	case status == Outvoted && (e == outvote || e == confirm) && k.mayRepair(): // a compaction may have hidden the difference
		return k.Repair(), true
	case status == Sound:
		return nil, false // also if a snapshot has overtaken the verdict
	}
	return err, false
}

// mayRepair reports whether a repair would be accepted. If not, the member keeps running, because its vote is still of use.
func (k *Keeper) mayRepair() bool {
	obstacle := k.Obstacle()
	if obstacle != nil {
		k.Logger.Warn("this member is outvoted and cannot repair itself", zap.Error(obstacle))
	}
	return obstacle == nil
}

// compare returns the event for the verdict of the peers, and the error of Compare.
func (k *Keeper) compare(ctx context.Context, binding bool) (Event, error) {
	for checked := false; ; {
		k.Send(begin)
		err := k.Compare(ctx)
		switch outvoted := errors.Is(err, ErrOutvoted); {
		case err == nil:
			return confirm, nil
		case !errors.Is(err, errs.ErrDiffers):
			return Dispute, err
		case !outvoted:
			return outnumber, err
		case checked && binding:
			return outvote, err
		case checked:
			return outnumber, err
		}
		// The second comparison follows this check, so a voter that has begun to abstain meanwhile does not count.
		checked = k.State().Contested || !k.PeerContests()
		if checked {
			k.Send(Suspect)
			continue
		}
		k.Undecided(fmt.Errorf("%w: it differs from members that rejected a request which etcd may have acknowledged", errs.ErrUnconfirmed), true)
		if !k.Stopper.Sleep(k.Pause) {
			return Dispute, err
		}
	}
}
