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
	"quoin.dev/server/corrupt"
	"quoin.dev/server/internal/safety/health"
	"quoin.dev/server/internal/safety/lineage"
	"quoin.dev/storage/mvcc"
)

// Many checks can make a member suspect its data, but only one comparison decides. corrupt/README.md has the design.

// reviewInterval is how often a member that differs checks whether it can be confirmed or repaired now.
const reviewInterval = time.Minute

// errOutvoted ends a start that finds lineage.Standing.Outvoted.
var errOutvoted = errors.New("member: a majority has outvoted this member")

// onDiffers takes this member out of service until a comparison has decided about its data, also across restarts.
func (m *Member) onDiffers() {
	m.health.SetCorrupt(true)
	m.fence.UpdateStanding(func(s *lineage.Standing) { s.Tied = true })
	select {
	case m.confirmation.suspected <- struct{}{}:
	default:
	}
}

// review decides each suspicion that arises after the start, until ctx ends or a repair begins.
func (m *Member) review(ctx context.Context) {
	ticker := time.NewTicker(reviewInterval)
	defer ticker.Stop()
	for !m.prefersAlarm() {
		select {
		case <-ctx.Done():
			return
		case <-m.confirmation.suspected:
		case <-ticker.C:
			if !m.fence.Standing().Tied {
				continue
			}
		}
		if !m.fence.Standing().Outvoted {
			result := m.compare(ctx)
			if ctx.Err() != nil {
				return
			}
			m.settle(result, true)
		}
		if m.repairIfOutvoted() != nil {
			return
		}
	}
}

// compare is corrupt.Checker.Initial, except that it does not yield to a majority that may lack a write which this member has.
func (m *Member) compare(ctx context.Context) error {
	for {
		err := m.checker.Initial(ctx)
		if !errors.Is(err, corrupt.ErrOutvoted) || m.fence.Standing().Contested {
			return err
		}
		if !m.fence.PeerContests() {
			// A voter may have begun to abstain since it gave its hash. It gives none for a second comparison.
			m.onDiffers()
			return m.checker.Initial(ctx)
		}
		m.onUndecided(fmt.Errorf("%w: it differs from members that rejected a request which etcd may have acknowledged", ErrUnconfirmed), true)
		if !m.stopper.Sleep(m.cfg.RequestTimeout()) {
			return ErrStopped
		}
	}
}

// settle records the result of compare. With binding, a majority against this member is final.
func (m *Member) settle(result error, binding bool) {
	differs := errors.Is(result, ErrDiffers)
	if result != nil && !differs {
		m.dispute(fmt.Errorf("%w: %w", ErrUnconfirmed, result))
		return
	}
	if differs {
		m.health.SetCorrupt(true)
	}
	m.fence.UpdateStanding(func(s *lineage.Standing) {
		s.Tied = differs || s.Lacking // older releases know only this field
		s.Outvoted = binding && errors.Is(result, corrupt.ErrOutvoted)
	})
	if !differs && m.health.Reason(health.Differs) != nil {
		m.followAlarm(m.namedByAlarm())
	}
	m.health.Set(health.Disputed, nil)
}

// repairIfOutvoted reports an outvoted member as damaged, so that its next start repairs it, and returns that error. If the repair
// would be refused, the member keeps running, because its vote is still of use.
func (m *Member) repairIfOutvoted() error {
	if !m.fence.Standing().Outvoted {
		return nil
	}
	found := m.outvotedDamage()
	obstacle := errors.Join(m.aside.Admit(found), m.fence.CheckPeers(m.id))
	if !m.cfg.Cluster.AutoRejoin {
		obstacle = errors.New("--auto-rejoin is false")
	}
	if obstacle != nil {
		m.logger.Warn("this member is outvoted and cannot repair itself", zap.Error(obstacle))
		return nil
	}
	m.fatal(found)
	return found
}

// followAlarm takes this member out of service while a CORRUPT alarm names it. Disarming the alarm does not end a verdict.
func (m *Member) followAlarm(raised bool) {
	m.health.SetCorrupt(raised || m.fence.Standing().Abstains())
}

func (m *Member) namedByAlarm() bool {
	return slices.ContainsFunc(m.store.Alarms(pb.AlarmType_CORRUPT), func(a *pb.AlarmMember) bool { return a.MemberID == m.id })
}

// resumeStanding restores the conditions that the member had when it stopped. Settings can overrule them.
func (m *Member) resumeStanding() {
	m.fence.UpdateStanding(func(s *lineage.Standing) {
		s.Outvoted = false // it has started only because the operator prefers the alarm
		s.Lacking = s.Lacking && m.cfg.Features.Enabled(config.FeatureInitialCorruptCheck)
	})
	m.followAlarm(m.namedByAlarm())
	if s := m.fence.Standing(); s.Tied && !s.Lacking {
		m.health.Set(health.Disputed, fmt.Errorf("%w: it differed from a peer's before the restart. Start the members that are down. %s",
			ErrUnconfirmed, m.disputeAdvice()))
	}
}

// onInstalled follows a snapshot, which has replaced any data that was wrong. A dispute ends only through its comparison.
func (m *Member) onInstalled() {
	disputed := m.health.Reason(health.Disputed) != nil
	m.fence.UpdateStanding(func(s *lineage.Standing) { s.Tied, s.Lacking, s.Outvoted = s.Tied && disputed, false, false })
	m.publisher.SnapshotInstalled()
}

// unlessAbstaining wraps a function that gives peers a hash.
func (m *Member) unlessAbstaining(hash func(revision int64) (mvcc.HashKV, error)) func(int64) (mvcc.HashKV, error) {
	return func(revision int64) (mvcc.HashKV, error) {
		if m.fence.Standing().Abstains() {
			return mvcc.HashKV{}, ErrDiffers
		}
		return hash(revision)
	}
}
