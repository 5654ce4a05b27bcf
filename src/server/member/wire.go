package member

import (
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quoin.dev/server/internal/cluster/bootstrap"
	"quoin.dev/server/internal/cluster/reconfig"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/data/snapshotter"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/request/applier"
	"quoin.dev/server/internal/request/mixed"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/server/internal/safety/compare"
	"quoin.dev/server/internal/safety/standing"
)

// This file has the order of construction. Each layer is a struct of components, and one function builds it from the layers below.
// A layer does not change once it is built. A call to a component that is built later goes through hooks. The fence is the exception:
// it opens with the data directory, because raft and the transport consult it, and newSafetyLayer sets its Deps before it runs.
//
//	baseLayer ─▶ dataLayer ─▶ consensusLayer ─▶ requestLayer ─▶ clusterLayer ─▶ safetyLayer
//
// The data directory precedes raft, which starts from its log. Components hold the store.Store, and never its state or backend, because
// a snapshot replaces those.

// errOutvoted ends a start that finds the member outvoted.
var errOutvoted = errors.New("member: a majority has outvoted this member")

// hooks holds the components that earlier ones call. Each field is set once, and the comments say from when it may be used. Until then
// a callback must capture the hooks, and not a field or its method value.
type hooks struct {
	// At any time. The database's flusher starts before raft exists, and finds nil until then.
	flushedLog atomic.Pointer[raftnode.Node]

	// From Member.run on. Nothing else calls up before: no loop runs, and no peer or client is connected.
	store     *store.Store               // for tokens
	node      *raftnode.Node             // for the transport
	reads     *readindex.Barrier         // for raft
	links     *reconfig.Links            // for the transport
	proposer  *proposal.Proposer         // for the transport and leadership
	mixed     *mixed.Peers               // for the transport
	snapshots *snapshotter.Snapshotter   // for the transport and raft
	catchup   *snapshotter.CatchupSender // for the transport and raft
	applier   *applier.Applier           // for raft
	resident  func() int64               // for the budget
	publisher *bootstrap.Publisher       // for the applier
	standing  *standing.Keeper           // for the applier

	// The same, for catchup and standing. The store also tests it for nil while the directory opens, in the goroutine that sets it later.
	arbiter *compare.Arbiter
}

// wire builds the layers above the open data directory, and sets the hooks. Nothing runs yet.
func wire(o Options, b baseLayer, d dataLayer, up *hooks) (*Member, error) {
	if standing.StartsOutvoted(standing.PolicyOf(b.Config), d.Fence.Standing()) {
		return nil, errOutvoted
	}
	c, err := newConsensusLayer(b, d, up)
	if err != nil {
		return nil, err
	}
	up.flushedLog.Store(c.Node)
	r := newRequestLayer(o.Context, b, d, c, up)
	k := newClusterLayer(o.Auto, b, d, c, r)
	s := newSafetyLayer(o.Resolver, b, d, c, r, up)

	up.store = d.Store
	up.node, up.reads, up.links = c.Node, c.reads, c.Links
	up.proposer, up.mixed, up.applier = r.Proposer, r.mixed, r.applier
	up.snapshots, up.catchup = r.Snapshots, r.catchup
	up.resident = func() int64 { return residentBytes(b, d, r) }
	up.publisher = k.publisher
	up.standing, up.arbiter = s.standing, s.Arbiter
	return &Member{
		baseLayer: b, dataLayer: d, consensusLayer: c, requestLayer: r, clusterLayer: k, safetyLayer: s,

		Config: b.Config, Meter: b.Meter, Health: b.Health, LeaderTracker: b.LeaderTracker, Budget: b.Budget, Repairs: b.Repairs,
		ID: d.ID, ClusterID: d.ClusterID, Store: d.Store, Fence: d.Fence,
		Node: c.Node, Topology: c.Topology, Leadership: c.Leadership, Links: c.Links,
		Proposer: r.Proposer, Access: r.Access, Leases: r.Leases, Snapshots: r.Snapshots,
		Reconfig: k.Reconfig, Versions: k.Versions, Readiness: k.Readiness,
		Monitor: s.Monitor, Redirects: s.Redirects, Arbiter: s.Arbiter,
	}, nil
}

// twentyEachMinute returns a logger that logs each message at most twenty times per minute. A member of another cluster is rejected
// every 100 ms.
func twentyEachMinute(logger *zap.Logger) *zap.Logger {
	return logger.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(core, time.Minute, 20, 0)
	}))
}
