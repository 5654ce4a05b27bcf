package reconfig

import (
	"context"
	"time"

	"quoin.dev/pkg/sleep"

	"quoin.dev/server/internal/base/health"
)

// This file tells whether the member has joined its cluster, and reports that to a supervisor.

// readinessPoll is the time between two probes of the peers.
const readinessPoll = 500 * time.Millisecond

// Starting returns nil once the member is Ready and has compared its data. Until then, it returns the first of those events that
// is missing.
func (c *ReadinessChecker) Starting() <-chan struct{} {
	for _, event := range [...]<-chan struct{}{c.Ready, c.Health.Compared()} {
		select {
		case <-event:
		default:
			return event
		}
	}
	return nil
}

// InCluster reports whether the member has started, and is not catching up after a loss of its data.
func (c *ReadinessChecker) InCluster() bool { return c.Starting() == nil && !c.CatchingUp() }

// TakesClients reports whether the member is InCluster, and is known to hold that cluster's data.
func (c *ReadinessChecker) TakesClients() bool {
	return c.InCluster() && c.Health.Check(health.Accept) == nil
}

// InService reports whether the member has joined a quorum, still has a leader, and is healthy.
func (c *ReadinessChecker) InService() bool {
	select {
	case <-c.Leaving:
		return false
	default:
	}
	select {
	case <-c.Ready:
		return c.Health.Check(health.Ready) == nil && c.Tracker.HasLeader()
	default:
		return false
	}
}

// Supervise is for a member whose supervisor waits for it to start. It calls report until the member has joined its cluster, or
// ctx ends. started means that the supervisor may turn to the next member: this one has joined, or too few run for a quorum.
// reason says why the member has not joined, and is empty in the last call.
func (c *ReadinessChecker) Supervise(ctx context.Context, report func(started bool, reason string)) {
	c.supervised.Store(true)
	for !c.InCluster() {
		tooFew, reason := c.TooFewRun(ctx)
		if c.Tracker.HasLeader() || c.CatchingUp() {
			tooFew, reason = false, "catching up with the leader"
		}
		report(tooFew && ctx.Err() == nil, reason)
		if sleep.For(ctx, readinessPoll) != nil {
			return
		}
	}
	if c.AwaitsContact() {
		// It is reported only once, because each report of a member with a leader extends the start timeout.
		report(false, "no peer has connected to this member; check --listen-peer-urls, its peer certificate and the firewall")
		for !c.Reached() {
			if sleep.For(ctx, readinessPoll) != nil {
				return
			}
		}
	}
	c.Joined()
	report(true, "")
}

// LeavesQuorum reports whether a supervised member that stops now leaves a working quorum of several members.
func (c *ReadinessChecker) LeavesQuorum() bool {
	return c.supervised.Load() && c.Tracker.HasLeader() && c.Reached() && c.Topology.QuorumConnected(time.Now())
}
