// Package clusterversion negotiates the cluster version, and runs downgrades.
package clusterversion

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"
	"quoin.dev/api/version"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/membership"
)

// versionInterval is how often the leader asks all members for their versions.
const versionInterval = 4 * time.Second

// versionTimeout bounds one round of those requests.
const versionTimeout = 2 * time.Second

// Manager changes the cluster version.
type Manager struct {
	ID       uint64
	Config   *config.Config
	Logger   *zap.Logger
	Stopper  *base.Stopper
	Node     interface{ Leader() uint64 }
	Topology leadership.Topology
	Reads    readindex.Waiter
	Proposer proposal.Sender
	Peers    peerhttp.Client
	// LeaderChanged receives a value when the leader or the term has changed.
	LeaderChanged <-chan struct{}
	// RemoveStale removes leftover members, which would never report a version.
	RemoveStale func(context.Context) error
}

// Run updates the cluster version and completes downgrades whenever this member leads, until it stops.
func (m *Manager) Run() {
	ctx := m.Stopper.Context()
	decide := time.NewTicker(versionInterval)
	defer decide.Stop()
	downgrade := time.NewTicker(m.Config.Cluster.DowngradeCheckTime)
	defer downgrade.Stop()
	announce := sync.OnceFunc(m.announceHold)
	for {
		if m.Holds() {
			announce()
		}
		task := m.Decide
		select {
		case <-m.Stopper.Done():
			return
		case <-m.LeaderChanged:
		case <-decide.C:
		case <-downgrade.C:
			task = m.CompleteDowngrade
		}
		if m.Node.Leader() != m.ID {
			continue
		}
		if err := task(ctx); err != nil && ctx.Err() == nil {
			m.Logger.Warn("failed to update the cluster version; retrying", zap.Error(err))
		}
	}
}

// Decide proposes a new cluster version if one is due.
func (m *Manager) Decide(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, m.Config.RequestTimeout())
	defer cancel()
	// Apply the whole log first. If an old entry stops this member, the older program that can continue from there must not
	// find a newer entry behind it.
	if err := m.Reads.Wait(ctx); err != nil {
		return err
	}
	if err := m.RemoveStale(ctx); err != nil {
		return err
	}
	now := m.Topology.Cluster().Version()
	versions, holdRequested := m.serverVersions(ctx, m.Topology.Members())
	next := nextVersion(now, m.Topology.Cluster().Downgrade(), versions)
	if next == "" || held(now, holdRequested) && !membership.Lowers(now, next) {
		return nil
	}
	return m.setVersion(ctx, now, next)
}

func (m *Manager) setVersion(ctx context.Context, now, next string) error {
	m.Logger.Info("updating cluster version", zap.String("from", now), zap.String("to", next))
	_, err := m.Proposer.Propose(ctx, &pb.InternalRaftRequest{ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: next}})
	return err
}

// serverVersions returns the server version of each member, or nil for one that is unreachable, and whether any has
// --hold-cluster-version.
func (m *Manager) serverVersions(ctx context.Context, members []membership.Member) (versions []*membership.Minor, holdRequested bool) {
	ctx, cancel := context.WithTimeout(ctx, base.ScaleTimeout(versionTimeout, m.Config.Raft.ElectionTimeout))
	defer cancel()
	reports := make([]peerhttp.VersionReport, len(members))
	var asking sync.WaitGroup
	for i, member := range members {
		if member.ID == m.ID {
			reports[i].Server, reports[i].Holds = version.API, m.Config.Cluster.HoldVersion
			continue
		}
		asking.Go(func() { reports[i] = m.Peers.Version(ctx, member.PeerURLs...) })
	}
	asking.Wait()
	versions = make([]*membership.Minor, len(members))
	for i, r := range reports {
		if v, err := membership.ParseMinor(r.Server); err == nil {
			versions[i] = &v
		}
		holdRequested = holdRequested || r.Holds
	}
	return versions, holdRequested
}
