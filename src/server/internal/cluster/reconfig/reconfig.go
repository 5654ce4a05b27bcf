// Package reconfig changes the membership of a running cluster: it checks and proposes changes, and acts on the applied ones.
package reconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/stats"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/request/access"
	"quoin.dev/storage/state/membership"
)

// ErrUnhealthy means that the connected members with a working disk would not be a quorum after the change.
var ErrUnhealthy = errors.New("etcdserver: unhealthy cluster")

// steadyConnection is how long a peer must have been connected to count as healthy.
const steadyConnection = 5 * time.Second

// Changer checks membership changes and proposes them.
type Changer struct {
	ID         uint64
	Config     *config.Config
	Logger     *zap.Logger
	Stopper    *base.Stopper
	Meter      *stats.Meter
	Node       *raftnode.Node
	Topology   leadership.Topology
	Reads      readindex.Waiter
	Leadership *leadership.Controller
	Peers      peerhttp.Client
	// Access checks the clients whose promotions peers forward.
	Access *access.Guard
	// Propose sends a change through the log and returns the resulting members.
	Propose func(context.Context, *raftpb.ConfChange) ([]membership.Member, error)
	// Leaving is closed when this member learns that it was removed.
	Leaving <-chan struct{}
}

// Add adds a voter or a learner that has not started yet. It returns the new member and all members. Errors: errs.ErrNotEnoughStarted,
// ErrUnhealthy, and those of package membership and of Propose.
func (c *Changer) Add(ctx context.Context, peerURLs []string, learner bool) (membership.Member, []membership.Member, error) {
	if err := c.checkTwice(ctx, func() error { return c.mayAdd(learner, time.Now()) }); err != nil {
		return membership.Member{}, nil, err
	}
	added := membership.Member{ID: c.newID(peerURLs, time.Now()), PeerURLs: peerURLs, IsLearner: learner}
	all, err := c.Propose(ctx, membership.AddChange(added))
	return added, all, err
}

// newID returns the id of a new member. Ids are never reused, and a member with the same URLs may have been removed in this second.
func (c *Changer) newID(peerURLs []string, now time.Time) uint64 {
	for {
		id := membership.AddedID(peerURLs, now)
		if !c.Topology.Cluster().IsRemoved(id) {
			return id
		}
		now = now.Add(time.Second)
	}
}

// Remove removes a member permanently and returns the remaining ones. The errors are those of Add.
func (c *Changer) Remove(ctx context.Context, id uint64) ([]membership.Member, error) {
	if err := c.checkTwice(ctx, func() error { return c.mayRemove(id, time.Now()) }); err != nil {
		return nil, err
	}
	// Removing the leader would force an election.
	c.Leadership.HandOver(ctx, id)
	if id == c.ID {
		return c.removeSelf(ctx)
	}
	return c.Propose(ctx, membership.RemoveChange(id))
}

// removeSelf removes this member. It may never see the change committed: its peers may just stop talking to it.
func (c *Changer) removeSelf(ctx context.Context) ([]membership.Member, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-c.Leaving:
			cancel()
		case <-ctx.Done():
		}
	}()
	left, err := c.Propose(ctx, membership.RemoveChange(c.ID))
	select {
	case <-c.Leaving:
		self := func(one membership.Member) bool { return one.ID == c.ID }
		return slices.DeleteFunc(c.Topology.Members(), self), nil
	default:
		return left, err
	}
}

// Update changes the peer URLs of a member and returns all members. Errors: those of package membership and of Propose.
func (c *Changer) Update(ctx context.Context, id uint64, peerURLs []string) ([]membership.Member, error) {
	return c.Propose(ctx, membership.UpdateChange(id, peerURLs))
}

// RemoveStale removes members that are in the database but unknown to raft. A snapshot restore by etcd 3.4 left them there
// (etcd#20967). They never report a version, so they would block every upgrade. The removal goes through the log, because all
// members must change their lists at the same entry.
func (c *Changer) RemoveStale(ctx context.Context, members []membership.Member) error {
	for _, stale := range members {
		c.Logger.Warn("removing a stale member left over from a previous cluster", zap.String("member-id", membership.FormatID(stale.ID)),
			zap.String("name", stale.Name), zap.Strings("peer-urls", stale.PeerURLs))
		if _, err := c.Propose(ctx, membership.RemoveChange(stale.ID)); err != nil {
			return fmt.Errorf("remove stale member %s: %w", membership.FormatID(stale.ID), err)
		}
	}
	return nil
}

// checkTwice runs a check on the local member list, which can reject a change without a quorum. It then repeats the check after a
// read index, because an earlier change may not have been applied here yet.
func (c *Changer) checkTwice(ctx context.Context, check func() error) error {
	if err := check(); err != nil || !c.Config.Cluster.StrictReconfigCheck {
		return err
	}
	if err := c.Reads.Wait(ctx); err != nil {
		return err
	}
	return check()
}

// mayAdd implements --strict-reconfig-check for an addition.
func (c *Changer) mayAdd(learner bool, now time.Time) error {
	if !c.Config.Cluster.StrictReconfigCheck {
		return nil
	}
	if !learner && !c.Topology.Cluster().MayAddVoter() {
		return errs.ErrNotEnoughStarted
	}
	voters := c.Topology.Voters()
	healthy := c.steady(voters, now)
	if !learner { // a learner leaves the quorum as it is, and may be meant to replace the stalled member
		healthy = c.steady(c.withoutStalled(voters), now)
	}
	if len(voters) > 1 && healthy < (len(voters)+1)/2+1 {
		return ErrUnhealthy
	}
	return nil
}

// mayRemove implements --strict-reconfig-check for a removal. A learner can always be removed. So can a disconnected voter, if
// enough of the others have started.
func (c *Changer) mayRemove(id uint64, now time.Time) error {
	target, known := c.Topology.Cluster().Member(id)
	if !c.Config.Cluster.StrictReconfigCheck || !known || target.IsLearner {
		return nil
	}
	if !c.Topology.Cluster().MayRemoveVoter(id) {
		return errs.ErrNotEnoughStarted
	}
	if id != c.ID && c.Topology.ActiveSince(id).IsZero() {
		return nil
	}
	voters := c.Topology.Voters()
	remaining := c.steady(c.withoutStalled(voters), now)
	if !c.Topology.Stalled(id) {
		remaining--
	}
	if remaining < (len(voters)-1)/2+1 {
		return ErrUnhealthy
	}
	return nil
}

func (c *Changer) withoutStalled(ids []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(ids), c.Topology.Stalled)
}

// steady counts the given members that have been connected for steadyConnection. This member always counts.
func (c *Changer) steady(ids []uint64, now time.Time) (n int) {
	for _, id := range ids {
		since := c.Topology.ActiveSince(id)
		if id == c.ID || !since.IsZero() && now.Sub(since) >= steadyConnection {
			n++
		}
	}
	return n
}
