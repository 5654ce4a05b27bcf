package compare

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/damage"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/server/internal/safety/repair"
)

// AwaitCompared holds a request back until it is known whether the member serves keys. Errors: those of a request that times out, and
// that of ctx.
func (a *Arbiter) AwaitCompared(ctx context.Context) error {
	if !a.Health.Undecided(health.ServeKeys) {
		return nil
	}
	begun := time.Now()
	limited, cancel := context.WithTimeout(ctx, a.Config.RequestTimeout())
	defer cancel()
	err := a.Stopper.Await(limited, a.Health.Compared())
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return a.TimeoutError(begun)
	}
	return err
}

// CompareFirst waits until a majority has confirmed the data that the member started with. After errs.ErrDiffers it must not serve.
// Other errors: errs.ErrStopped, that of ctx, and those of the disk. An existing result is returned even if ctx has ended.
func (a *Arbiter) CompareFirst(ctx context.Context) error {
	err := a.Standing.First(ctx)
	if errors.Is(err, errs.ErrDiffers) && damage.As(err) == nil {
		inspect, replace := repair.OutvotedDamage(a.Config).NextStep, proposal.NextStep(pb.AlarmType_CORRUPT)
		return fmt.Errorf("member: %w. %s. To replace its data, %s", err, inspect, replace)
	}
	return err
}
