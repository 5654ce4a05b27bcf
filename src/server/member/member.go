// Package member assembles one cluster member from the components in server/internal, starts and stops them, and presents them to
// the RPC layer as one object.
package member

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/meter"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/base/stats"
	"quoin.dev/server/internal/cluster/bootstrap"
	"quoin.dev/server/internal/cluster/clusterversion"
	"quoin.dev/server/internal/cluster/reconfig"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/data/aside"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/snapshotter"
	"quoin.dev/server/internal/data/space"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/data/volume"
	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/internal/limits/memlimit"
	"quoin.dev/server/internal/request/access"
	"quoin.dev/server/internal/request/applier"
	"quoin.dev/server/internal/request/footprint"
	"quoin.dev/server/internal/request/leasekeeper"
	"quoin.dev/server/internal/request/mixed"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/server/internal/request/redirect"
	"quoin.dev/server/internal/safety/compare"
	"quoin.dev/server/internal/safety/fence"
	"quoin.dev/server/internal/safety/miswired"
	"quoin.dev/server/internal/safety/repair"
	"quoin.dev/server/internal/safety/standing"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/auth"
)

// DirectoryLock makes a member the owner of its data directory.
type DirectoryLock = datadir.Lock

// Options are what a member needs besides its configuration.
type Options struct {
	Config *config.Config
	Logger *zap.Logger
	// PeerTLS returns the TLS configuration for each new connection to another member. nil uses Go's defaults.
	PeerTLS func() *tls.Config
	// PeerSecured, if set, gets each such connection after its handshake.
	PeerSecured func(*tls.Conn)
	// Fatal is called once when the member cannot continue. The process must exit soon after. Everything that the member has
	// acknowledged is on disk, and it acknowledges nothing more.
	Fatal func(error)
	// FS holds the write-ahead log, so that tests can inject disk faults. nil uses the operating system's.
	FS vfs.FS
	// DataFS does the same for the rest of the data directory: markers, snapshots, and the renames of the database. It must wrap the
	// operating system's file system, because bbolt and some checks open the same paths directly. nil uses the operating system's.
	DataFS vfs.FS
	// Resolver is used for DNS lookups. nil uses the system's.
	Resolver *net.Resolver
	// Dialer opens the connections to other members. nil uses the operating system's network.
	Dialer peer.Dialer
	// MemoryBytes is the memory budget if the configuration sets none. With 0 it is so large that every buffer has its full size.
	// The member does not detect it, so that its behavior does not depend on the machine.
	MemoryBytes int64
	// Memory, if not nil, replaces both. The listeners share it.
	Memory *memlimit.Gauge
	// ForwardConnections bounds the connections over which lease requests are forwarded to the leader. 0 = no limit.
	ForwardConnections int
	// WALSegmentBytes and PendingBytes let tests lower the size of a WAL segment and of the database's write buffer. 0 is the default.
	WALSegmentBytes, PendingBytes int64
	// Repairs records damage and the progress of repairs. It may be shared with later starts of the same member, or be nil.
	Repairs *RepairTracker
	// Tasks shows the progress of long operations, from the load of the database on. nil only logs it.
	Tasks *meter.Tasks
	// Context cancels a start that waits for peers or for the data directory, or downloads a database to repair damage. It has no
	// effect once Start has returned. nil never cancels.
	Context context.Context
	// Lock, if set, is the caller's lock of the data directory, which it releases after Stop. nil lets the member hold its own.
	Lock *DirectoryLock
	// Auto is required with --initial-cluster-state=auto, and nil otherwise.
	Auto *AutoCluster
	// Restarted means that the program starts the member again by itself, as after damage. --force-new-cluster then does not apply.
	// Leave it set in the configuration: a start without it allows the next one to force a new cluster again.
	Restarted bool

	loader *store.Loader // shared by a repair and the start that follows it
}

// withFileSystems fills in the defaults of FS and DataFS.
func (o Options) withFileSystems() Options {
	o.FS, o.DataFS = cmp.Or(o.FS, vfs.OS()), cmp.Or(o.DataFS, vfs.OS())
	return o
}

// Member is a running member.
type Member struct {
	cfg           *config.Config
	logger        *zap.Logger
	id, clusterID uint64
	fatal         func(error)
	meter         *Meter
	tasks         *meter.Tasks
	stopper       *base.Stopper
	stopOnce      sync.Once
	ready         chan struct{}
	shares        memlimit.Shares
	budget        *budget.Budget
	footprint     *footprint.Guard

	// Storage.
	lock   *datadir.Lock // nil if the caller holds it
	dir    *datadir.Dir
	store  *store.Store
	tokens auth.TokenProvider

	reserve      *volume.Keeper
	reserveBytes int64
	transfers    backend.Transfers

	repairs *RepairTracker
	aside   *aside.Store
	donor   *repair.Server

	// Consensus and peers.
	node       *raftnode.Node
	appending  atomic.Pointer[raftnode.Node] // node, for the database's flusher, which starts before it exists
	transport  *peer.Transport
	peers      peerhttp.Client
	forwarder  peerhttp.Client // for what clients make this member ask the leader
	topology   leadership.Topology
	tracker    *leadership.Tracker
	leadership *leadership.Controller
	links      *reconfig.Links
	fence      *fence.Fence

	// The request path.
	reads     *readindex.Barrier
	proposer  *proposal.Proposer
	quota     *space.Quota
	applier   *applier.Applier
	snapshots *snapshotter.Snapshotter
	catchup   *snapshotter.CatchupSender
	publisher *bootstrap.Publisher

	// Services on top of it.
	access   *access.Guard
	leases   *leasekeeper.Keeper
	reconfig *reconfig.Changer
	versions *clusterversion.Manager
	auto     *AutoCluster // nil unless the state is auto
	space    *space.Manager

	// Health checks.
	health       *health.State
	monitor      *health.Monitor
	redirects    *redirect.Monitor
	checker      *compare.Checker
	clusterCheck *miswired.ClusterChecker
	standing     *standing.Keeper
	mixed        *mixed.Peers
	withheld     sync.Map // by follower: the applied index at which its last snapshot was withheld
	addresses    *miswired.AddressChecker
	readiness    *reconfig.ReadinessChecker
	supervised   atomic.Bool // Supervise was called
}

// Start opens or creates the data directory and runs the member. The caller must serve PeerHandler. After an error nothing is
// running and no file is open.
//
// Start repairs damaged files. If it needs peers for that, or another process has the directory open, it waits until
// Options.Context is canceled.
func Start(o Options) (*Member, error) {
	o.Resolver = cmp.Or(o.Resolver, net.DefaultResolver)
	o.Context = cmp.Or(o.Context, context.Background())
	if (o.Auto != nil) != (o.Config.Cluster.InitialClusterState == config.ClusterStateAuto) {
		return nil, errors.New("member: --initial-cluster-state=auto requires package embed")
	}
	m, err := open(o)
	if err != nil {
		return nil, err
	}
	m.run(o.Resolver)
	m.runAutoCluster(o.Auto)
	return m, nil
}

// newMember returns a member without components.
func newMember(o Options) *Member {
	var failed sync.Once
	m := &Member{
		cfg:     o.Config,
		logger:  o.Logger,
		meter:   &Meter{Meter: stats.New(), Peers: new(peer.Meter)},
		repairs: o.Repairs,
		aside:   aside.New(o.DataFS, o.Config.MemberDir(), o.Config.Storage.MaxRepairs, o.Logger),
		stopper: base.NewStopper(),
		ready:   make(chan struct{}),
		health:  health.New(o.Logger),
		tracker: leadership.NewTracker(o.Logger, o.Config.Raft.ElectionTimeout),
	}
	m.fatal = func(err error) {
		failed.Do(func() {
			m.noteDamage(err)
			o.Fatal(err)
		})
	}
	return m
}

// run starts raft and all background work.
func (m *Member) run(resolver *net.Resolver) {
	state, _ := m.store.Current()
	m.snapshots.Reset(m.dir.Snapshot.GetMetadata().GetIndex(), state.Members)
	if m.dir.NeedsSnapshot() {
		m.snapshots.Force()
	}
	for _, w := range m.cfg.NewerThan(state.Members.Version()) {
		m.logger.Warn(w.Message, w.LogFields()...)
	}
	if m.dir.V2Keys > 0 {
		m.logger.Warn("discarding the v2 API keys; `quoin-proxy v2 load` imports their export", zap.Int("keys", m.dir.V2Keys))
		m.store.Applied.After(m.dir.V2.Checked, m.snapshots.Force)
	}
	m.standing.Start(state.Alarms.Raised(m.id, pb.AlarmType_CORRUPT))
	if !m.dir.Forced() {
		m.links.Sync(state.Members.Members())
	}
	// A full disk or a crash loop may stop the member before each periodic purge.
	m.dir.PurgeWAL(m.wholeWAL())
	m.dir.PurgeSnapshotsAtStart()
	m.node.Run()
	if state.Members.IsRemoved(m.id) {
		m.links.Leave()
	}

	ctx := m.stopper.Context()
	m.addresses = &miswired.AddressChecker{
		ID: m.id, Config: m.cfg, Logger: m.logger, Resolver: resolver, Cluster: m.store.Cluster, HasLeader: m.tracker.HasLeader,
	}
	raiseNoSpace := func() error { return m.raise(context.Background(), m.id, pb.AlarmType_NOSPACE) }
	for _, loop := range []func(){
		func() { m.reads.Run(ctx.Done(), m.cfg.RequestTimeout()) },
		m.proposer.Run,
		func() { m.budget.Run(ctx) },
		m.fence.Run,
		func() { m.publisher.Run(m.ready) },
		m.recordServed,
		m.settleRepairs,
		m.versions.Run,
		m.reconfig.AutoPromote,
		m.keepRootUser,
		m.leases.Run,
		m.monitor.Run,
		m.redirects.Run,
		func() { m.quota.Run(m.logger, raiseNoSpace) },
		m.space.Run,
		m.runCompactor,
		func() { m.standing.Run(ctx, m.ready) },
		func() { m.checker.Run(ctx) },
		func() { m.mixed.Run(ctx) },
		m.runScrub,
		m.syncWALBound,
		m.keepReserve,
		func() { m.dir.Purge(ctx.Done(), m.neededWAL) },
		func() { m.dir.Watch(ctx.Done(), m.health.SetDamaged, m.fatal) },
		func() { m.leadership.ElectAlone(m.dir.Forcing) },
		m.leadership.ElectSoon,
		func() { m.clusterCheck.Run(ctx) },
		func() { m.addresses.Run(ctx, m.ready) },
	} {
		m.stopper.Go(loop)
	}
	if m.cfg.Cluster.InitialClusterState == config.ClusterStateAuto {
		m.stopper.Go(func() { m.addresses.GuardScheme(ctx, m.health) })
	}
}

// Stop shuts the member down: it transfers leadership if it can, stops acknowledging requests, and flushes the database.
func (m *Member) Stop() {
	m.stopOnce.Do(func() {
		inQuorum := m.leavesQuorum()
		m.leadership.Resign(m.reads.Wait)
		if inQuorum {
			m.readiness.Left()
		}
		m.stopper.Stop()
		m.transport.Stop()
		m.node.Stop()
		m.stopper.Wait()
		m.close()
	})
}

// Stored returns the applied index, and how far the WAL shows the log to be committed. If that is less, only other members have the rest.
func (m *Member) Stored() (applied, stored uint64) {
	return m.store.Applied.Load(), m.node.StoredCommit()
}

// close releases connections and files. After a failed start only some of them are open.
func (m *Member) close() {
	m.peers.HTTP.CloseIdleConnections()
	m.forwarder.HTTP.CloseIdleConnections()
	if m.store != nil {
		m.store.Close()
		m.tokens.Close()
	}
	if m.fence != nil {
		m.fence.Close()
	}
	if m.dir != nil {
		m.dir.Close()
	}
	m.lock.Release()
}

// Ready is closed once the member has joined a quorum and published its client URLs.
func (m *Member) Ready() <-chan struct{} { return m.ready }

// Leaving is closed once the member learns that it was removed. It cannot serve requests from then on, and Removed follows soon.
func (m *Member) Leaving() <-chan struct{} { return m.links.Leaving() }

// Removed is closed when the member should be stopped because it was removed.
func (m *Member) Removed() <-chan struct{} { return m.links.Removed() }
