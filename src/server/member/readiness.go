package member

import (
	"context"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/server/internal/cluster/reconfig"
)

// readinessPoll is the time between two probes of the peers.
const readinessPoll = 500 * time.Millisecond

func (m *Member) wireReadiness() {
	m.readiness = &reconfig.ReadinessChecker{
		Config: m.cfg, FS: m.dir.FS, Topology: m.topology, Peers: m.peers, Started: time.Now(),
		Rejoining: m.fence.PeerRejoining, LastFailure: m.transport.LastFailure,
	}
}

// Supervise is for a member whose supervisor waits for it to start. It calls report until the member has joined its cluster, or
// ctx ends. started means that the supervisor may turn to the next member: this one has joined, or too few run for a quorum.
// reason says why the member has not joined, and is empty in the last call.
func (m *Member) Supervise(ctx context.Context, report func(started bool, reason string)) {
	m.supervised.Store(true)
	for !m.joined() {
		tooFew, reason := m.readiness.TooFewRun(ctx)
		if m.tracker.HasLeader() || m.CatchingUp() {
			tooFew, reason = false, "catching up with the leader"
		}
		report(tooFew && ctx.Err() == nil, reason)
		if sleep.For(ctx, readinessPoll) != nil {
			return
		}
	}
	if m.readiness.AwaitsContact() {
		// It is reported only once, because each report of a member with a leader extends the start timeout.
		report(false, "no peer has connected to this member; check --listen-peer-urls, its peer certificate and the firewall")
		for !m.readiness.Reached() {
			if sleep.For(ctx, readinessPoll) != nil {
				return
			}
		}
	}
	m.readiness.Joined()
	report(true, "")
}

// Starting returns nil once the member is Ready and has Compared its data. Until then, it returns the first of those events that is missing.
func (m *Member) Starting() <-chan struct{} {
	for _, event := range [...]<-chan struct{}{m.ready, m.Compared()} {
		select {
		case <-event:
		default:
			return event
		}
	}
	return nil
}

func (m *Member) joined() bool { return m.Starting() == nil && !m.CatchingUp() }

// TakesClients reports whether the member has joined its cluster, and is known to hold that cluster's data.
func (m *Member) TakesClients() bool { return m.joined() && m.NotFounded() == nil }

// QuorumConnected reports whether this member and its connected peers include a majority of the voters.
func (m *Member) QuorumConnected() bool { return m.topology.QuorumConnected(time.Now()) }

// leavesQuorum reports whether a supervised member that stops now leaves a working quorum of several members.
func (m *Member) leavesQuorum() bool {
	return m.supervised.Load() && m.tracker.HasLeader() && m.readiness.Reached() && m.QuorumConnected()
}
