package member

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/safety/health"
	"quoin.dev/server/internal/safety/lineage"
)

// confirmation is the state of the comparison with the peers that follows every start.
type confirmation struct {
	// decided is closed after err is set.
	decided chan struct{}
	err     error
	// suspected has a value if another comparison is due. Its capacity is 1.
	suspected chan struct{}
}

// confirm compares the data with the peers' once the member is part of a quorum, and again whenever it is in doubt.
func (m *Member) confirm(ctx context.Context) {
	c := &m.confirmation
	if m.cfg.Features.Enabled(config.FeatureInitialCorruptCheck) {
		if m.stopper.Await(ctx, m.ready) != nil {
			return
		}
		c.err = m.compare(ctx)
		if ctx.Err() != nil {
			return
		}
	}
	prefersExit := m.cfg.Features[config.FeatureInitialCorruptCheck] // with the gate set explicitly, etcd exits
	m.settle(c.err, !prefersExit && !m.prefersAlarm())
	if damaged := m.repairIfOutvoted(); damaged != nil {
		c.err = damaged
	} else if errors.Is(c.err, ErrDiffers) {
		c.err = fmt.Errorf("member: %w. Its database %s is damaged: %s", c.err, m.store.Path(), nextStep[pb.AlarmType_CORRUPT])
	}
	close(c.decided)
	m.health.SetCompared()
	if c.err == nil {
		m.review(ctx)
	}
}

// onUndecided acts on a round of the comparison that found no majority. Silence is no evidence: it neither starts nor ends a dispute.
func (m *Member) onUndecided(reason error, disputed bool) {
	if disputed {
		m.fence.UpdateStanding(func(s *lineage.Standing) { s.Tied = true }) // first, so that no restart ends a dispute that was reported
		m.dispute(fmt.Errorf("%w. %s", reason, m.disputeAdvice()))
	}
	if m.health.SetCompared() && !disputed {
		m.logger.Warn("failed to compare this member's hash with a majority; serving requests and retrying", zap.Error(reason))
	}
}

func (m *Member) dispute(reason error) {
	if m.health.Set(health.Disputed, reason) {
		m.logger.Warn("this member rejects key-value requests until a majority confirms its data; it still votes", zap.Error(reason))
	}
}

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

// CompareFirst waits until a majority has confirmed the data that the member started with. After ErrDiffers it must not serve.
// Other errors: ErrStopped, that of ctx, and those of the disk. An existing result is returned even if ctx has ended.
func (m *Member) CompareFirst(ctx context.Context) error {
	select {
	case <-m.confirmation.decided:
		return m.confirmation.err
	default:
	}
	if err := m.stopper.Await(ctx, m.confirmation.decided); err != nil {
		return err
	}
	return m.confirmation.err
}
