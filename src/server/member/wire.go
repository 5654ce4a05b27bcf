package member

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/cluster/bootstrap"
	"quoin.dev/server/internal/cluster/clusterversion"
	"quoin.dev/server/internal/cluster/reconfig"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/snapshotter"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/data/watch"
	"quoin.dev/server/internal/request/access"
	"quoin.dev/server/internal/request/applier"
	"quoin.dev/server/internal/request/leasekeeper"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/server/internal/safety/standing"
	authtoken "quoin.dev/server/token"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// wire creates the components, each after those that it depends on. Nothing runs yet.
func (m *Member) wire(o Options) error {
	if o.Dialer == nil {
		o.Dialer = peerhttp.NewDialer(m.cfg, m.logger)
	}
	o.Dialer = lifetimeDialer{o.Dialer, m.stopper.Context()}
	network := peer.Config{TLS: o.PeerTLS, Secured: o.PeerSecured, Dialer: o.Dialer, DialTimeout: m.cfg.PeerDialTimeout()}
	m.peers.HTTP = &http.Client{Transport: peer.NewRoundTripper(network)}
	forwarding := network
	forwarding.MaxConnsPerHost = o.ForwardConnections
	m.forwarder.HTTP = &http.Client{Transport: peer.NewRoundTripper(forwarding)}
	m.wireMemory(o)
	m.wireReserve(o)
	if err := m.wireStore(o); err != nil {
		return err
	}
	if err := m.openDirectory(o); err != nil {
		return err
	}
	if err := m.openFence(); err != nil {
		return err
	}
	if err := m.wireStanding(); err != nil {
		return err
	}
	m.wireTransport(network)
	if err := m.wireRaft(); err != nil {
		m.transport.Stop()
		return err
	}
	m.wireRequests()
	m.wireMixed(o.Context)
	m.wireApplier()
	m.wireCatchup()
	m.wireFence()
	m.wireServices()
	m.wireChecks()
	m.wireReadiness()
	m.wireSpace()
	m.donor = m.newRepairServer()
	return nil
}

func (m *Member) wireStore(o Options) error {
	options, err := authtoken.Parse(m.cfg.Security.AuthToken)
	if err != nil {
		return err
	}
	awaitLogin := func(ctx context.Context, index uint64) error {
		return m.awaitApplied(ctx, index-legacy.TokenOffset(m.store.Cluster().Version()))
	}
	m.tokens, err = authtoken.New(options, authtoken.Env{Logger: m.logger, SimpleTTL: m.cfg.Security.AuthTokenTTL, Applied: awaitLogin})
	if err != nil {
		return err
	}
	m.tasks, m.meter.Backend.Tasks, m.meter.KV.Tasks, m.meter.Snap.Tasks = o.Tasks, o.Tasks, o.Tasks, o.Tasks
	databaseDir := sync.OnceValue(m.databaseDir) // at the first flush, when the file is open
	m.store = store.New(store.Deps{
		Config: m.cfg, Logger: m.logger, Meter: m.meter.Meter, OnFatal: m.fatal, PendingBytes: cmp.Or(o.PendingBytes, m.shares.WriteBufferBytes),
		Applied: new(base.AppliedIndex), Clock: lease.NewClock(), Auth: auth.New(m.tokens), Watches: watch.New(m.logger), Loader: o.loader,
		FS: o.DataFS, StallBytes: m.shares.StallBytes, AwaitLog: m.awaitSynced,
		Transfers:    &m.transfers,
		RequireSpace: func(bytes int64) bool { return m.reserve.Require(databaseDir(), bytes) },
		RequestSpace: func(bytes int64) { m.reserve.Request(m.databaseDir(), bytes) },
		InDoubt:      func() bool { return m.inDoubt(o.FS) }, SetAside: func(path string) error { return m.setAside(o.DataFS, path) },
	})
	m.store.Watches.LimitBuffer(m.shares.WatchBytes)
	m.meter.Leases, m.meter.Watches = m.store.Clock.Meter(), m.store.Watches.Meter()
	return nil
}

// awaitApplied waits until the entry at index is applied. Errors: errs.ErrStopped and that of ctx.
func (m *Member) awaitApplied(ctx context.Context, index uint64) error {
	done := make(chan struct{})
	cancel := m.store.Applied.After(index, func() { close(done) })
	defer cancel() // the index comes from a client's token and may never be reached
	return m.stopper.Await(ctx, done)
}

func (m *Member) walOptions(o Options) wal.Options {
	files := o.FS
	if m.cfg.Storage.UnsafeNoFsync {
		files = vfs.NoSync(files)
	}
	return wal.Options{
		FS: files, SegmentBytes: o.WALSegmentBytes, Logger: m.logger, Meter: m.meter.WAL,
		RequireSpace: func(bytes int64) { m.reserve.Require(m.cfg.WALPath(), bytes) },
	}
}

func (m *Member) openDirectory(o Options) (err error) {
	finder := bootstrap.Finder{Config: m.cfg, Logger: m.logger, Resolver: o.Resolver, Client: m.peers.HTTP}
	finder.Auto = func(ownID uint64) (membership.Identity, error) { return o.Auto.Find(o.Context, ownID) }
	m.dir, err = datadir.Open(datadir.Deps{
		Config: m.cfg, Logger: m.logger, SnapMeter: m.meter.Snap, Store: m.store, FS: o.DataFS, WALOptions: m.walOptions(o), Aside: m.aside,
		Restarted:    o.Restarted,
		Lock:         o.Lock,
		ReleaseFiles: m.requireReserve,
		FindIdentity: finder.Find,
		PeerVersion:  func(url string) string { return m.peers.Version(o.Context, url).Server },
		PeerIsDown:   func(urls []string) bool { return m.peerIsDown(o.Context, urls) },
		CheckCluster: func(id, clusterID uint64) error {
			disconnected := leadership.Topology{ID: id, Cluster: m.store.Cluster, ActiveSince: func(uint64) time.Time { return time.Time{} }}
			return m.newClusterCheck(clusterID, disconnected).CheckDirectory()
		},
	})
	if err != nil {
		return err
	}
	m.id, m.clusterID = m.dir.ID, m.dir.ClusterID
	m.store.DefragmentAtStart()
	return nil
}

func (m *Member) wireRequests() {
	ids := proposal.NewIDs(m.id, time.Now())
	m.leadership = &leadership.Controller{
		ID: m.id, Config: m.cfg, Logger: m.logger, Stopper: m.stopper, Node: m.node, Topology: m.topology, Tracker: m.tracker,
		Append: m.appendNoOp,
	}
	m.reads = readindex.New(readindex.Deps{
		Node: m.node, NextID: ids.Next, Applied: m.store.Applied, Meter: m.meter.Meter, LeaderChanged: m.tracker.Subscribe(),
	})
	m.quota = m.newQuota()
	m.proposer = proposal.New(proposal.Deps{
		Config: m.cfg, Logger: m.logger, Stopper: m.stopper, Meter: m.meter.Meter, Node: m.node, IDs: ids, Applied: m.store.Applied,
		Reads: m.reads, Health: m.health, TimeoutError: m.leadership.TimeoutError, CheckQuota: m.quota.Check, AwaitSpace: m.quota.Await,
		SpaceAlarms: func() []*pb.AlarmMember { return m.store.Alarms(pb.AlarmType_NOSPACE) }, InFlightBytes: m.shares.ProposedBytes,
		AwaitDisk: m.store.Admit,
		Dialect:   legacy.Dialect{Cluster: func() string { return m.store.Cluster().Version() }, EtcdPeers: m.transport.EtcdVersions},
	})
}

func (m *Member) wireApplier() {
	m.links = reconfig.NewLinks(reconfig.LinkDeps{
		ID: m.id, Config: m.cfg, Logger: m.logger, Stopper: m.stopper,
		Transport: m.transport, Topology: m.topology, Reads: m.reads, Leadership: m.leadership, Peers: m.peers,
	})
	m.snapshots = &snapshotter.Snapshotter{
		Config: m.cfg, Logger: m.logger, Stopper: m.stopper, OnFatal: m.fatal, Node: snapshotNode{m.node, m.fence}, Store: m.store,
		Health: m.health, Log: m.dir.Log, WAL: m.dir.WAL, Snaps: m.dir.Snaps, Transmit: m.transport.SendSnapshot,
		AfterBytes: m.shares.SnapshotAfterBytes, CatchupBytes: m.shares.CatchupBytes, StallBytes: m.shares.StallBytes,
		SegmentBytes: cmp.Or(m.dir.WALOptions.SegmentBytes, wal.DefaultSegmentBytes), OnRelease: m.dir.FreeSpace, Lacks: m.followerLacks,
	}
	m.publisher = &bootstrap.Publisher{
		ID: m.id, ClusterID: m.clusterID, Config: m.cfg, Logger: m.logger, Stopper: m.stopper, Proposer: m.proposer,
		AwaitVote: m.fence.AwaitVote, Reads: m.reads, Dialect: m.proposer.Dialect,
		AwaitSynced: func() error { return m.node.AwaitSynced(m.store.Applied.Load()) },
	}
	sampled := m.logger.WithOptions(zap.WrapCore(twentyEachMinute))
	m.applier = applier.New(applier.Deps{
		ID: m.id, Config: m.cfg, Logger: m.logger, Meter: m.meter.Meter, Stopper: m.stopper, OnFatal: m.fatal, Node: m.node,
		Store: m.store, Snaps: m.dir.Snaps, WAL: m.dir.WAL, Quota: m.quota,
		Proposer: m.proposer, Snapshots: m.snapshots, Links: m.links, Installed: m.onInstalled,
		Alarmed: m.sendEither(standing.Raise, standing.Disarm),
		V2:      legacy.V2Warner{Logger: sampled}, SampledLogger: sampled, PeersAllow: m.mixed.Allow,
	}, m.dir.Snapshot)
}

func (m *Member) wireServices() {
	m.access = &access.Guard{
		Config: m.cfg, Users: m.store.Auth, Tokens: m.tokens, Passwords: auth.NewPasswords(int(m.cfg.Security.BcryptCost)),
		Store: m.store, Reads: m.reads, Proposer: m.proposer, Dialect: m.proposer.Dialect, MaxCheapTokens: 1 << 16, // about 10 MB
		Admit: m.footprint.Admit,
	}
	m.leases = &leasekeeper.Keeper{
		ID: m.id, Config: m.cfg, Logger: m.logger, Stopper: m.stopper, Node: m.node, Clock: m.store.Clock, Store: m.store,
		Health: m.health, Reads: m.reads, Proposer: m.proposer, Peers: m.forwarder,
		AtLeader: m.leadership.AtLeader, LeaderChanged: m.tracker.Subscribe(), Root: m.access.Root,
	}
	m.reconfig = &reconfig.Changer{
		ID: m.id, Config: m.cfg, Logger: m.logger, Stopper: m.stopper, Meter: m.meter.Meter, Node: m.node, Topology: m.topology,
		Reads: m.reads, Leadership: m.leadership, Peers: m.peers, Propose: m.proposer.ChangeMembers, Leaving: m.links.Leaving(),
	}
	m.versions = &clusterversion.Manager{
		ID: m.id, Config: m.cfg, Logger: m.logger, Stopper: m.stopper, Node: m.node, Topology: m.topology,
		Reads: m.reads, Proposer: m.proposer, Peers: m.peers, LeaderChanged: m.tracker.Subscribe(),
		RemoveStale: func(ctx context.Context) error { return m.reconfig.RemoveStale(ctx, m.store.StaleMembers()) },
	}
}
