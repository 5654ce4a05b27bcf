package member

import (
	"context"
	"time"

	"quoin.dev/server/internal/cluster/autocluster"
	"quoin.dev/server/internal/cluster/bootstrap"
	"quoin.dev/server/internal/cluster/clusterversion"
	"quoin.dev/server/internal/cluster/reconfig"
)

// clusterLayer holds what joins, changes and upgrades the cluster.
type clusterLayer struct {
	Reconfig  *reconfig.Changer
	Versions  *clusterversion.Manager
	Readiness *reconfig.ReadinessChecker

	publisher *bootstrap.Publisher
	auto      *autocluster.Agent // nil unless the state is auto
}

func newClusterLayer(auto *autocluster.Agent, b baseLayer, d dataLayer, c consensusLayer, r requestLayer) clusterLayer {
	publisher := &bootstrap.Publisher{
		ID: d.ID, ClusterID: d.ClusterID, Config: b.Config, Logger: b.logger, Stopper: b.stopper, Proposer: r.Proposer,
		AwaitVote: d.Fence.AwaitVote, Reads: c.reads, Dialect: r.Proposer.Dialect,
		AwaitSynced: func() error { return c.Node.AwaitSynced(d.Store.Applied.Load()) },
	}
	changer := &reconfig.Changer{
		ID: d.ID, Config: b.Config, Logger: b.logger, Stopper: b.stopper, Meter: b.Meter.Meter, Node: c.Node, Topology: c.Topology,
		Reads: c.reads, Leadership: c.Leadership, Peers: b.peers, Access: r.Access,
		Propose: r.Proposer.ChangeMembers, Leaving: c.Links.Leaving(),
	}
	versions := &clusterversion.Manager{
		ID: d.ID, Config: b.Config, Logger: b.logger, Stopper: b.stopper, Node: c.Node, Topology: c.Topology,
		Reads: c.reads, Proposer: r.Proposer, Peers: b.peers, LeaderChanged: b.LeaderTracker.Subscribe(),
		RemoveStale: func(ctx context.Context) error { return changer.RemoveStale(ctx, d.Store.StaleMembers()) },
	}
	readiness := &reconfig.ReadinessChecker{
		Config: b.Config, FS: d.dir.FS, Topology: c.Topology, Peers: b.peers, Health: b.Health, Tracker: b.LeaderTracker,
		Started: time.Now(), Ready: b.ready, Leaving: c.Links.Leaving(),
		CatchingUp: d.Fence.CatchingUp, Rejoining: d.Fence.PeerRejoining, LastFailure: c.transport.LastFailure,
	}
	return clusterLayer{Reconfig: changer, Versions: versions, Readiness: readiness, publisher: publisher, auto: auto}
}
