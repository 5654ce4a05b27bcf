package reconfig

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/raft/v3"
	"go.uber.org/zap"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/membership"
)

const (
	// readyPercent is the share of the leader's log that a learner needs for promotion.
	readyPercent = 90
	// promoteInterval is how often a leader with --auto-promote-learners checks the learners.
	promoteInterval = time.Second
)

// promotionErrors are the reasons for which the leader rejects a learner.
var promotionErrors = []error{
	membership.ErrIDNotFound, membership.ErrIDRemoved, membership.ErrNotLearner, errs.ErrLearnerNotReady, errs.ErrNotEnoughStarted,
}

// Promote makes a learner a voter and returns all members. It runs at the leader, which knows the learner's progress, and which
// checks the client's credentials again. The caller has authorized the client. Errors: errs.ErrLearnerNotReady,
// errs.ErrNotEnoughStarted, and those of package membership, of Propose and of the leader's access.Guard.
func (c *Changer) Promote(ctx context.Context, client auth.Credentials, id uint64) (members []membership.Member, err error) {
	caller := c.callerOf(client)
	wasLearner, attempts := c.Topology.Cluster().IsLearner(id), 0
	err = c.Leadership.AtLeader(ctx, leadership.Call{
		Local: func(ctx context.Context) (err error) {
			attempts++
			members, err = c.PromoteLocal(ctx, id)
			return err
		},
		Remote: func(ctx context.Context, peerURL string) (err error) {
			attempts++
			members, err = c.Peers.Promote(ctx, peerURL, id, caller)
			return err
		},
		Final: peerhttp.Refusals(),
	})
	if !wasLearner || attempts < 2 || !errors.Is(err, membership.ErrNotLearner) {
		return members, err
	}
	// An earlier attempt has taken effect, but its response was lost.
	if err := c.Reads.Wait(ctx); err != nil {
		return nil, err
	}
	return c.Topology.Members(), nil
}

// PromoteLocal is like Promote, but fails unless this member leads. It waits for a read index first, because the learner may have
// been added through another member.
func (c *Changer) PromoteLocal(ctx context.Context, id uint64) (members []membership.Member, err error) {
	defer func() { c.countPromotion(err) }()
	if c.Node.Leader() != c.ID {
		return nil, errs.ErrNotLeader
	}
	if err := c.Reads.Wait(ctx); err != nil {
		return nil, err
	}
	if err := c.mayPromote(id); err != nil {
		return nil, err
	}
	return c.Propose(ctx, membership.PromoteChange(id))
}

// mayPromote returns why a learner cannot be promoted now. A learner that is disconnected, stalled or has never started is rejected
// even without --strict-reconfig-check (etcd#15096).
func (c *Changer) mayPromote(id uint64) error {
	status := c.Node.Status()
	if status.RaftState != raft.StateLeader {
		return errs.ErrNotLeader
	}
	progress, known := status.Progress[id]
	last := max(status.Progress[c.ID].Match, status.HardState.GetCommit()) // the leader's own disk may be behind
	switch {
	case !known:
		return membership.ErrIDNotFound
	case !progress.IsLearner:
		return membership.ErrNotLearner
	case progress.Match*100 < last*readyPercent, c.Topology.ActiveSince(id).IsZero(), c.Topology.Stalled(id):
		return errs.ErrLearnerNotReady
	case c.Config.Cluster.StrictReconfigCheck && !c.Topology.Cluster().MayPromote(id):
		return errs.ErrNotEnoughStarted
	}
	return nil
}

// countPromotion counts an attempt. Only known errors get their own label, because others may contain addresses.
func (c *Changer) countPromotion(err error) {
	switch {
	case err == nil:
		c.Meter.Promotions.Inc()
		return
	case errors.Is(err, errs.ErrNotLeader), errors.Is(err, errs.ErrStopped):
		return // not decided here
	}
	for _, known := range promotionErrors {
		if errors.Is(err, known) {
			c.Meter.FailedPromotions.Inc(known.Error())
			return
		}
	}
	c.Meter.FailedPromotions.Inc("other")
}

// AutoPromote implements --auto-promote-learners: the leader promotes learners that have caught up and are steadily connected.
func (c *Changer) AutoPromote() {
	if !c.Config.Cluster.AutoPromoteLearners {
		return
	}
	ticker := time.NewTicker(promoteInterval)
	defer ticker.Stop()
	for {
		select {
		case <-c.Stopper.Done():
			return
		case now := <-ticker.C:
			c.promoteReady(now)
		}
	}
}

func (c *Changer) promoteReady(now time.Time) {
	for _, one := range c.Topology.Members() {
		if c.Node.Leader() != c.ID || !one.IsLearner || c.steady([]uint64{one.ID}, now) == 0 {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), c.Config.RequestTimeout())
		_, err := c.PromoteLocal(ctx, one.ID)
		cancel()
		log := c.Logger.With(zap.String("member-id", membership.FormatID(one.ID)), zap.String("member-name", one.Name))
		switch {
		case err == nil:
			log.Info("promoted a learner that has caught up")
		case errors.Is(err, errs.ErrLearnerNotReady):
			log.Debug("a learner has not caught up yet")
		case !errors.Is(err, errs.ErrStopped):
			log.Warn("failed to promote a learner", zap.Error(err))
		}
	}
}
