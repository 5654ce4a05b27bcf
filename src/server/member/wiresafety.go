package member

import (
	"context"
	"net"

	"quoin.dev/pkg/damage"

	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/server/internal/request/redirect"
	"quoin.dev/server/internal/safety/compare"
	"quoin.dev/server/internal/safety/fence"
	"quoin.dev/server/internal/safety/miswired"
	"quoin.dev/server/internal/safety/repair"
	"quoin.dev/server/internal/safety/standing"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/membership"
)

// safetyLayer holds what finds wrong, lost or damaged data, and what watches over the member's health.
type safetyLayer struct {
	Monitor   *health.Monitor
	Redirects *redirect.Monitor
	Arbiter   *compare.Arbiter

	standing     *standing.Keeper
	scrubber     *repair.Scrubber
	donor        *repair.Server // gives damaged peers this member's database
	clusterCheck *miswired.ClusterChecker
	addresses    *miswired.AddressChecker
}

// newSafetyLayer also sets the dependencies of the fence.
func newSafetyLayer(resolver *net.Resolver, b baseLayer, d dataLayer, c consensusLayer, r requestLayer, up *hooks) safetyLayer {
	monitor := &health.Monitor{
		Config: b.Config, Stopper: b.stopper, Stalls: &b.Meter.Stalls, Health: b.Health, Node: c.Node,
		Applying: &r.applier.Applying, Committing: &r.applier.Committing, PeerKeepsUp: d.Fence.PeerKeepsUp,
		FlushOverdueFor: d.Store.FlushOverdueFor, OnStalled: r.quota.Wake, Read: c.reads.Wait,
	}
	redirects := redirect.NewMonitor(redirect.Deps{
		Config: b.Config, Logger: b.logger, Stopper: b.stopper, Health: b.Health, Node: c.Node, Reads: c.reads,
		Leaderless: b.LeaderTracker.Leaderless, PeerKeepsUp: d.Fence.PeerKeepsUp, Others: c.Topology.Others,
	})
	keeper := newStanding(b, d, up)
	arbiter := compare.New(compare.Deps{
		ID: d.ID, Config: b.Config, Logger: b.logger, Stopper: b.stopper, Health: b.Health, Store: d.Store, Reads: c.reads,
		Snapshots: r.Snapshots, Alarms: r.alarms, Standing: keeper, TimeoutError: c.Leadership.TimeoutError,
		Peers: &compare.Remote{
			Topology: c.Topology, ClusterID: d.ClusterID, Node: c.Node, Transport: c.transport, Client: b.peers, Fence: d.Fence,
		},
	})
	fenceDeps := newFenceDeps(b, d, c, monitor, arbiter)
	d.Fence.Deps = fenceDeps
	donor := &repair.Server{
		Logger: b.logger, Running: b.stopper.Context(), Applied: d.Store.Applied, Reads: c.reads, Node: c.Node, Fence: d.Fence,
		Members: fenceDeps.Members, IsPeer: fenceDeps.IsPeer, Size: d.Store.SizeAhead, Open: r.Snapshots.OpenForPeer,
		Timeout: b.Config.RequestTimeout(), Unfit: func() error { return b.Health.Check(health.SendToPeer) },
	}
	addresses := &miswired.AddressChecker{
		ID: d.ID, Config: b.Config, Logger: b.logger, Resolver: resolver, Cluster: d.Store.Cluster, HasLeader: b.LeaderTracker.HasLeader,
	}
	return safetyLayer{
		Monitor:      monitor,
		Redirects:    redirects,
		Arbiter:      arbiter,
		standing:     keeper,
		scrubber:     newScrubber(b, d, r),
		donor:        donor,
		clusterCheck: newClusterCheck(b, d.ClusterID, c.Topology),
		addresses:    addresses,
	}
}

func newStanding(b baseLayer, d dataLayer, up *hooks) *standing.Keeper {
	return standing.New(standing.Deps{
		Logger: b.logger, Stopper: b.stopper, Health: b.Health, Pause: b.Config.RequestTimeout(),
		PeerContests: d.Fence.PeerContests, Advice: compare.DisputeAdvice(b.Config),
		Store: func(s lineage.Standing) {
			d.Fence.SetStanding(s)
			b.Repairs.Tracker.SetKeepsOutvoted(s.Outvoted)
		},
		Compare: func(ctx context.Context) error { return up.arbiter.Compare(ctx) },
		Obstacle: func() error {
			return repair.OutvotedObstacle(b.Config, b.aside, func() error { return d.Fence.CheckPeers(d.ID) })
		},
		Repair: func() error {
			found := repair.OutvotedDamage(b.Config)
			b.fatal(found)
			return found
		},
	}, standing.PolicyOf(b.Config), d.Fence.Standing())
}

func newFenceDeps(b baseLayer, d dataLayer, c consensusLayer, monitor *health.Monitor, arbiter *compare.Arbiter) fence.Deps {
	abandoner := fence.Abandoner{Config: b.Config, Store: d.Store, Dir: d.dir, Node: c.Node, OnFatal: b.fatal}
	return fence.Deps{
		Logger: b.logger, Stopper: b.stopper, Health: b.Health, Applied: d.Store.Applied, Reads: c.reads, Node: c.Node,
		Peers: peerhttp.Client{HTTP: b.peers.HTTP, From: d.ID},
		Members: func() []membership.Member {
			if d.dir.Forcing() {
				return nil // the others are about to be removed
			}
			return c.Topology.Members()
		},
		IsPeer:       func(id uint64) bool { return d.dir.Accepts(id) && !d.Store.Cluster().IsRemoved(id) },
		Backlogged:   monitor.Backlogged,
		Links:        c.Handover,
		SendSnapshot: arbiter.SendUndisputed,
		OnSplit:      abandoner.AbandonIfUnused,
		OnFatal:      b.fatal,
	}
}

func newScrubber(b baseLayer, d dataLayer, r requestLayer) *repair.Scrubber {
	return &repair.Scrubber{
		ID: d.ID, Interval: b.Config.Storage.ScrubInterval, Logger: b.logger, Repairs: b.Repairs.Tracker, WAL: d.dir.WAL,
		Database: func(ctx context.Context, bytesPerSecond int64) error {
			return d.Store.WithBackend(func(current *backend.Backend) error { return current.Scrub(ctx, bytesPerSecond) })
		},
		Snapshot: func(ctx context.Context) error {
			r.Snapshots.Force()
			return r.Proposer.AppendNoOp(ctx)
		},
		Admit: b.aside.Admit,
		SetAside: func(found *damage.Error, paths []string) error {
			return b.aside.Keep(found, d.dir.WALOptions.FS, paths...)
		},
		Fatal: b.fatal,
	}
}

func newClusterCheck(b baseLayer, clusterID uint64, view leadership.Topology) *miswired.ClusterChecker {
	return &miswired.ClusterChecker{
		ID: view.ID, ClusterID: clusterID, Config: b.Config, Logger: b.logger,
		Topology: view, Tracker: b.LeaderTracker, Health: b.Health, Peers: b.peers,
	}
}
