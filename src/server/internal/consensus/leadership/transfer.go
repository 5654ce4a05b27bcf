package leadership

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/storage/state/membership"
)

// Errors of Move.
var (
	ErrBadTransferee   = errors.New("etcdserver: bad leader transferee")
	ErrTransferTimeout = errors.New("etcdserver: request timed out, leader transfer took too long")
)

const (
	// handOverTimeout bounds the transfer away from a leader that is stopping or being removed.
	handOverTimeout = 500 * time.Millisecond
	// leaderPoll is how often a transfer checks the leader. A transfer takes a few milliseconds.
	leaderPoll = 5 * time.Millisecond
	// transferHeartbeats is the number of heartbeats after which a transfer is requested again.
	transferHeartbeats = 2
)

// Node is the part of raftnode.Node that a Controller uses.
type Node interface {
	Leader() uint64
	Term() uint64
	TransferLeader(target uint64)
	Lags(context.Context) map[uint64]uint64
	Campaign()
	SkipWait()
}

// Controller transfers leadership, starts early elections and routes requests to the leader.
type Controller struct {
	ID       uint64
	Config   *config.Config
	Logger   *zap.Logger
	Stopper  *base.Stopper
	Node     Node
	Topology Topology
	Tracker  *Tracker
	// Ailing is Monitor.Ailing.
	Ailing func() map[uint64]raftnode.Reason
	// Append commits an entry that changes nothing.
	Append func(context.Context) error
}

// Move transfers leadership to another voter and waits until it leads. Errors: errs.ErrNotLeader and the two above.
func (c *Controller) Move(ctx context.Context, target uint64) error {
	if c.Node.Leader() != c.ID {
		return errs.ErrNotLeader
	}
	return c.RequestMove(ctx, target)
}

// RequestMove is Move on any member. Raft forwards a follower's request to the leader.
func (c *Controller) RequestMove(ctx context.Context, target uint64) error {
	if member, known := c.Topology.Cluster().Member(target); !known || member.IsLearner {
		return ErrBadTransferee
	}
	if c.Node.Leader() == target {
		return nil
	}
	if c.Topology.Stalled(target) {
		return ErrBadTransferee
	}
	ctx, cancel := context.WithTimeout(ctx, c.Config.RequestTimeout())
	defer cancel()
	c.exposeStalls(ctx, c.Config.Raft.ElectionTimeout)
	if !c.transfer(ctx, target, func(leader uint64) bool { return leader == target }) {
		return ErrTransferTimeout
	}
	c.Logger.Info("leadership transfer finished", zap.String("new-leader-member-id", membership.FormatID(target)))
	return nil
}

// HandOver moves leadership away from a member, if that member leads and another voter is up. It returns when there is another
// leader, or after handOverTimeout.
func (c *Controller) HandOver(ctx context.Context, from uint64) {
	if c.Node.Leader() != from {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, base.ScaleTimeout(handOverTimeout, c.Config.Raft.ElectionTimeout))
	defer cancel()
	target := c.successor(ctx, from)
	if target == 0 {
		return
	}
	if !c.transfer(ctx, target, func(leader uint64) bool { return leader != 0 && leader != from }) {
		c.Logger.Warn("leadership transfer took too long")
	}
}

// Resign is HandOver for this member when it stops. The process must exit promptly, so the wait does not grow with the election
// timeout. A transfer that has begun completes without this member, and otherwise the peers notice its exit.
//
// This member holds what its peers forward during the transfer, and then passes it on. readIndex follows those proposals to the new
// leader, so once it has returned, closing the connections loses none.
func (c *Controller) Resign(readIndex func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), handOverTimeout)
	defer cancel()
	led := c.Node.Leader() == c.ID
	c.HandOver(ctx, c.ID)
	if led && c.Node.Leader() != c.ID {
		_ = readIndex(ctx) // the member stops in any case
	}
}

// exposeStalls appends an entry, so that a member whose disk has stalled in an idle cluster falls behind. Otherwise raft would tell it
// to campaign, and it would depose the leader without being able to win. A transfer is worth trying even if the entry is late.
func (c *Controller) exposeStalls(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_ = c.Append(ctx)
}

// successor picks the next leader among the voters that are up and not stalled, or returns 0. It prefers this member, then one that
// would not hand over again, then the longest synced log, then the oldest connection.
func (c *Controller) successor(ctx context.Context, of uint64) uint64 {
	voters := c.Topology.Voters()
	if of != c.ID && slices.Contains(voters, c.ID) && !c.Topology.Stalled(c.ID) {
		return c.ID
	}
	ailing := c.Ailing()
	candidates := slices.DeleteFunc(voters, func(id uint64) bool {
		return id == of || c.Topology.ActiveSince(id).IsZero() || c.Topology.Stalled(id)
	})
	// Unless there is a voter to spare, an end of a broken link has no quorum without the old leader.
	if len(candidates) <= len(voters)/2+1 {
		candidates = slices.DeleteFunc(candidates, func(id uint64) bool { return ailing[id] == raftnode.BrokenLink })
	}
	if len(candidates) == 0 {
		return 0
	}
	if len(candidates) > 2 { // of two, neither can commit without the other
		c.exposeStalls(ctx, c.Config.Raft.HeartbeatInterval)
	}
	if well := slices.DeleteFunc(slices.Clone(candidates), func(id uint64) bool { return ailing[id] != 0 }); len(well) > 0 {
		candidates = well
	}
	lags := c.Node.Lags(ctx)
	return slices.MinFunc(candidates, func(a, b uint64) int {
		return cmp.Or(cmp.Compare(lags[a], lags[b]), c.Topology.ActiveSince(a).Compare(c.Topology.ActiveSince(b)))
	})
}

// transfer requests a transfer, and waits until wanted accepts the leader. It returns false if ctx ends or the member stops first.
//
// The leader accepts no proposals during a transfer. So the target gets one election timeout to catch up, and then one to campaign.
// A repeated request restarts raft's own timeout, and helps only a target that has caught up. Only the leader knows whether it has.
func (c *Controller) transfer(ctx context.Context, target uint64, wanted func(leader uint64) bool) bool {
	if wanted(c.Node.Leader()) {
		return true
	}
	c.Logger.Info("leadership transfer starting", zap.String("local-member-id", membership.FormatID(c.ID)),
		zap.String("current-leader-member-id", membership.FormatID(c.Node.Leader())), zap.String("transferee-member-id", membership.FormatID(target)))
	poll := time.NewTicker(leaderPoll)
	defer poll.Stop()
	repeat := time.NewTicker(transferHeartbeats * c.Config.Raft.HeartbeatInterval)
	defer repeat.Stop()
	c.Node.TransferLeader(target)
	behind, deadline := c.Node.Lags(ctx)[target] > 0, time.Now().Add(c.Config.Raft.ElectionTimeout)
	for !wanted(c.Node.Leader()) {
		select {
		case <-ctx.Done():
			return false
		case <-c.Stopper.Done():
			return false
		case <-poll.C:
		case <-repeat.C:
			if behind && c.Node.Lags(ctx)[target] == 0 {
				behind, deadline = false, time.Now().Add(c.Config.Raft.ElectionTimeout)
			}
			switch leader := c.Node.Leader(); {
			case leader == 0 || wanted(leader):
			case time.Until(deadline) < leaderPoll:
				repeat.Stop()                 // the target may still win an election that it has begun
				c.Node.TransferLeader(leader) // aborts the transfer
			case !behind:
				c.Node.TransferLeader(target)
			}
		}
	}
	return true
}
