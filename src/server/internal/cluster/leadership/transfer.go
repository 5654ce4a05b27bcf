package leadership

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/errs"
	"quoin.dev/server/internal/base/stopper"
	"quoin.dev/server/internal/base/timeouts"
	"quoin.dev/server/internal/cluster/topology"
	"quoin.dev/server/membership"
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
	Campaign()
	SkipWait()
}

// Controller transfers leadership, starts early elections and routes requests to the leader.
type Controller struct {
	ID       uint64
	Config   *config.Config
	Logger   *zap.Logger
	Stopper  *stopper.Stopper
	Node     Node
	Topology topology.View
	Tracker  *Tracker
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
	ctx, cancel := context.WithTimeout(ctx, c.Config.RequestTimeout())
	defer cancel()
	if !c.transfer(ctx, target, func(leader uint64) bool { return leader == target }) {
		return ErrTransferTimeout
	}
	c.Logger.Info("leadership transfer finished", zap.String("new-leader-member-id", membership.FormatID(target)))
	return nil
}

// HandOver moves leadership away from a member, if that member leads and another voter is up. It returns when there is another
// leader, or after handOverTimeout.
func (c *Controller) HandOver(ctx context.Context, from uint64) {
	target := c.successor(from)
	if c.Node.Leader() != from || target == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeouts.Scale(handOverTimeout, c.Config.Raft.ElectionTimeout))
	defer cancel()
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

// successor picks the next leader: this member if possible, otherwise the voter with the oldest connection, or 0 if none is up.
func (c *Controller) successor(of uint64) (target uint64) {
	var since time.Time
	for _, id := range c.Topology.Voters() {
		if id == c.ID && id != of {
			return id
		}
		active := c.Topology.ActiveSince(id)
		if id == of || active.IsZero() {
			continue
		}
		if target == 0 || active.Before(since) {
			target, since = id, active
		}
	}
	return target
}

// transfer requests a transfer until wanted accepts the leader. It returns false if ctx ends or the member stops first.
func (c *Controller) transfer(ctx context.Context, target uint64, wanted func(leader uint64) bool) bool {
	c.Logger.Info("leadership transfer starting", zap.String("local-member-id", membership.FormatID(c.ID)),
		zap.String("current-leader-member-id", membership.FormatID(c.Node.Leader())), zap.String("transferee-member-id", membership.FormatID(target)))
	poll := time.NewTicker(leaderPoll)
	defer poll.Stop()
	var asked time.Time
	for !wanted(c.Node.Leader()) {
		if now := time.Now(); now.Sub(asked) > transferHeartbeats*c.Config.Raft.HeartbeatInterval {
			c.Node.TransferLeader(target)
			asked = now
		}
		select {
		case <-ctx.Done():
			return false
		case <-c.Stopper.Done():
			return false
		case <-poll.C:
		}
	}
	return true
}
