package member

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/damage"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
)

// awaitCompared holds a request back until it is known whether the member serves keys. Errors: those of a request that times out, and
// that of ctx.
func (m *Member) awaitCompared(ctx context.Context) error {
	if !m.health.Undecided(health.ServeKeys) {
		return nil
	}
	begun := time.Now()
	limited, cancel := context.WithTimeout(ctx, m.cfg.RequestTimeout())
	defer cancel()
	err := m.stopper.Await(limited, m.health.Compared())
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return m.leadership.TimeoutError(begun)
	}
	return err
}

// Compared is closed once the comparison that CompareFirst waits for is decided, or has turned out to need members that are down.
func (m *Member) Compared() <-chan struct{} { return m.health.Compared() }

// CompareFirst waits until a majority has confirmed the data that the member started with. After errs.ErrDiffers it must not serve.
// Other errors: errs.ErrStopped, that of ctx, and those of the disk. An existing result is returned even if ctx has ended.
func (m *Member) CompareFirst(ctx context.Context) error {
	err := m.standing.First(ctx)
	if errors.Is(err, errs.ErrDiffers) && damage.As(err) == nil {
		return fmt.Errorf("member: %w. %s. To replace its data, %s", err, m.outvotedDamage().NextStep, nextStep[pb.AlarmType_CORRUPT])
	}
	return err
}
