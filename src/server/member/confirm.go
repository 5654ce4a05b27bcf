package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/safety/health"
)

// confirmation is the state of the comparison with the peers that follows every start.
type confirmation struct {
	// decided is closed after err is set.
	decided chan struct{}
	err     error
}

// resumeDispute restores the condition of a member that stopped during a tie.
func (m *Member) resumeDispute() {
	if m.fence.State().Tied {
		m.health.Set(health.Disputed, fmt.Errorf("%w: it differed from a peer's before the restart. Start the members that are down. %s",
			ErrUnconfirmed, m.disputeAdvice()))
	}
}

// confirm compares the data with the peers' once the member is part of a quorum.
func (m *Member) confirm(ctx context.Context) {
	c := &m.confirmation
	if m.cfg.Features.Enabled(config.FeatureInitialCorruptCheck) {
		if m.stopper.Await(ctx, m.ready) != nil {
			return
		}
		if c.err = m.checker.Initial(ctx); ctx.Err() != nil {
			return
		}
	}
	if c.err == nil && m.health.Reason(health.Disputed) != nil { // it may have been outvoted in an earlier round
		alarms := m.store.Alarms(pb.AlarmType_CORRUPT)
		m.health.SetCorrupt(slices.ContainsFunc(alarms, func(a *pb.AlarmMember) bool { return a.MemberID == m.id }))
	}
	if errors.Is(c.err, ErrDiffers) {
		m.health.SetCorrupt(true)
		c.err = fmt.Errorf("member: %w. Its database %s is damaged: %s", c.err, m.store.Path(), nextStep[pb.AlarmType_CORRUPT])
	}
	if c.err == nil || errors.Is(c.err, ErrDiffers) {
		m.fence.SetTied(c.err != nil) // data that was outvoted needs a confirmation too
		m.health.Set(health.Disputed, nil)
	} else {
		m.dispute(fmt.Errorf("%w: %w", ErrUnconfirmed, c.err))
	}
	close(c.decided)
	m.health.SetCompared()
}

// onUndecided acts on a round of the comparison that found no majority. Silence is no evidence: it neither starts nor ends a dispute.
func (m *Member) onUndecided(reason error, disputed bool) {
	if disputed {
		m.fence.SetTied(true) // first, so that no restart ends a dispute that was reported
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
