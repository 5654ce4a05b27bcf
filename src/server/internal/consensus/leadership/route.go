package leadership

import (
	"context"
	"errors"
	"net/http/httptrace"
	"slices"
	"time"

	"go.etcd.io/raft/v3"

	"quoin.dev/server/errs"
)

// retryInterval is the pause between two attempts to reach the leader.
const retryInterval = 50 * time.Millisecond

// Call is a request that only the leader can serve.
type Call struct {
	// Local serves it when this member leads.
	Local func(context.Context) error
	// Remote sends it to one peer URL of the leader.
	Remote func(ctx context.Context, peerURL string) error
	// Final lists the errors that a retry would not change.
	Final []error
}

func (c Call) decided(err error) bool {
	return err == nil || errors.Is(err, errs.ErrStopped) || slices.ContainsFunc(c.Final, func(final error) bool { return errors.Is(err, final) })
}

// AtLeader runs a call at the current leader, and retries until it is decided or the request timeout has passed. A leader change
// cancels the attempt, because a frozen or isolated leader never responds. So a call must be safe to repeat.
func (c *Controller) AtLeader(ctx context.Context, call Call) error {
	start := time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, c.Config.RequestTimeout(), errs.ErrTimeout)
	defer cancel()
	for {
		current := c.Tracker.current.Load()
		err := c.attempt(ctx, current, call)
		if call.decided(err) {
			return err
		}
		select {
		case <-ctx.Done():
			if errors.Is(context.Cause(ctx), errs.ErrTimeout) {
				return c.TimeoutError(start)
			}
			return ctx.Err()
		case <-c.Stopper.Done():
			return errs.ErrStopped
		case <-current.ctx.Done():
		case <-time.After(retryInterval):
		}
	}
}

// attempt runs a call at one leader, for as long as it leads. Without the feature gate HideLeaderChanges, it keeps waiting for a
// former leader.
func (c *Controller) attempt(ctx context.Context, at *tenure, call Call) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if at.leader == c.ID || !c.Config.Features.PlainFailover() {
		defer context.AfterFunc(at.ctx, cancel)()
	}
	if at.leader == c.ID {
		return call.Local(ctx)
	}
	err := errs.ErrNotLeader
	urls := c.Topology.PeerURLs(at.leader)
	for i, u := range urls {
		if i == len(urls)-1 {
			return call.Remote(ctx, u)
		}
		if err = c.tryURL(ctx, call, u); call.decided(err) || ctx.Err() != nil {
			break
		}
	}
	return err
}

// tryURL gives up on a URL that yields no connection within the dial timeout, so that a DNS lookup cannot use up the time of the next URL.
// net/http completes the dial, and a later call uses the connection.
func (c *Controller) tryURL(ctx context.Context, call Call, peerURL string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	late := time.AfterFunc(c.Config.PeerDialTimeout(), cancel)
	defer late.Stop()
	return call.Remote(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { late.Stop() }}), peerURL)
}

// TimeoutError returns the most specific error for a request that arrived at start and timed out. Clients see the same from etcd.
func (c *Controller) TimeoutError(start time.Time) error {
	return timeoutCause{
		elected:  c.Tracker.elected.Load(),
		election: c.Config.Raft.ElectionTimeout,
		leader:   c.Node.Leader(),
		self:     c.ID,
		quorum:   c.Topology.QuorumConnected,
		member:   c.Topology.ConnectedSince,
	}.explain(start)
}

// timeoutCause holds the facts that can explain a timeout.
type timeoutCause struct {
	elected      *time.Time // when the latest leader was first seen; nil if there never was one
	election     time.Duration
	leader, self uint64
	quorum       func(since time.Time) bool            // whether a quorum has been connected
	member       func(id uint64, since time.Time) bool // whether one peer has been connected
}

// explain blames an election during the request, a broken connection, or nothing. An election follows up to two election timeouts
// without a leader.
func (c timeoutCause) explain(start time.Time) error {
	if c.elected != nil && start.Before(*c.elected) && start.After(c.elected.Add(-2*c.election)) {
		return errs.ErrTimeoutLeaderFail
	}
	connected := true
	switch c.leader {
	case raft.None:
	case c.self:
		connected = c.quorum(start)
	default:
		connected = c.member(c.leader, start)
	}
	if !connected {
		return errs.ErrTimeoutConnectionLost
	}
	return errs.ErrTimeout
}
