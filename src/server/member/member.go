// Package member assembles one cluster member from the components in server/internal, and starts and stops them. wire.go has the order
// of construction, and run.go that of the start and the stop.
//
// Callers use the components through the exported fields of Member. Its methods are the operations that combine several of them.
package member

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"

	"go.uber.org/zap"

	"quoin.dev/pkg/meter"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/cluster/autocluster"
	"quoin.dev/server/internal/cluster/clusterversion"
	"quoin.dev/server/internal/cluster/reconfig"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/snapshotter"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/internal/limits/memlimit"
	"quoin.dev/server/internal/request/access"
	"quoin.dev/server/internal/request/leasekeeper"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/server/internal/request/redirect"
	"quoin.dev/server/internal/safety/compare"
	"quoin.dev/server/internal/safety/fence"
	"quoin.dev/server/internal/safety/repair"
)

// Options are what a member needs besides its configuration.
type Options struct {
	Config *config.Config
	Logger *zap.Logger
	// PeerTLS returns the TLS configuration for each new connection to another member. nil uses Go's defaults.
	PeerTLS func() *tls.Config
	// PeerSecured, if set, gets each such connection after its handshake.
	PeerSecured func(*tls.Conn)
	// InspectTLS, if set, reports the state of the TLS files for RestartDetails.
	InspectTLS func() health.TLS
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
	// Load returns that of the process since the last call. A leader does not hand over for the delays that its own work causes.
	// nil means idle, so that the member's behavior does not depend on the machine.
	Load func() leadership.Load
	// Repairs records damage and the progress of repairs. It may be shared with later starts of the same member, or be nil.
	Repairs *repair.Tracker
	// Tasks shows the progress of long operations, from the load of the database on. nil only logs it.
	Tasks *meter.Tasks
	// Context cancels a start that waits for peers or for the data directory, or downloads a database to repair damage. It has no
	// effect once Start has returned. nil never cancels.
	Context context.Context
	// Lock, if set, is the caller's lock of the data directory, which it releases after Stop. nil lets the member hold its own.
	Lock *datadir.Lock
	// Auto is required with --initial-cluster-state=auto, and nil otherwise.
	Auto *autocluster.Agent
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

// Member is a running member. Its exported fields are for callers, and must not be reassigned.
type Member struct {
	// Config must not be modified.
	Config *config.Config
	// Meter holds the counters.
	Meter *Meter
	// Health holds the conditions, and says what they allow.
	Health *health.State
	// LeaderTracker knows whether there is a leader.
	LeaderTracker *leadership.Tracker
	// Budget is the part of the memory budget that clients draw from.
	Budget *budget.Budget
	// Repairs records damage and its repair.
	Repairs *repair.Recorder

	// ID identifies this member, and ClusterID its cluster.
	ID, ClusterID uint64
	// Store is the applied state. Its View does not check whether the data may go to clients; Member.Read does.
	Store *store.Store
	// Fence keeps members that have lost data out of raft.
	Fence *fence.Fence

	// Node is raft.
	Node *raftnode.Node
	// Topology tells which members there are, and which of them are connected.
	Topology leadership.Topology
	// Leadership transfers leadership.
	Leadership *leadership.Controller
	// Links follows the membership, and signals the removal of this member.
	Links *reconfig.Links

	// Proposer sends requests through the log without a check of permissions. Clients need Member.ProposeFor.
	Proposer *proposal.Proposer
	// Access identifies clients and checks their permissions.
	Access *access.Guard
	// Leases renews, lists and expires leases.
	Leases *leasekeeper.Keeper
	// Snapshots takes snapshots, and copies the database for peers and clients.
	Snapshots *snapshotter.Snapshotter

	// Reconfig adds, promotes, updates and removes members.
	Reconfig *reconfig.Changer
	// Versions sets the cluster version, and runs downgrades.
	Versions *clusterversion.Manager
	// Readiness tells whether this member has joined its cluster.
	Readiness *reconfig.ReadinessChecker

	// Monitor finds out whether raft, the disk and the applier make progress.
	Monitor *health.Monitor
	// Redirects tells whether clients should be sent to another member.
	Redirects *redirect.Monitor
	// Arbiter compares the data with the peers'.
	Arbiter *compare.Arbiter

	// The layers hold all components. The fields above repeat those that callers use, since go doc does not show promoted fields.
	baseLayer
	dataLayer
	consensusLayer
	requestLayer
	clusterLayer
	safetyLayer

	lock     *datadir.Lock // nil if the caller holds it
	stopOnce sync.Once
}

// Start opens or creates the data directory and runs the member. The caller must serve PeerHandler. After an error nothing is
// running and no file is open.
//
// Start repairs damaged files. If it needs peers for that, or another process has the directory open, it waits until
// Options.Context is canceled.
func Start(o Options) (*Member, error) {
	o.Resolver = cmp.Or(o.Resolver, net.DefaultResolver)
	o.Context = cmp.Or(o.Context, context.Background())
	if o.Load == nil {
		o.Load = func() leadership.Load { return leadership.Load{} }
	}
	if (o.Auto != nil) != (o.Config.Cluster.InitialClusterState == config.ClusterStateAuto) {
		return nil, errors.New("member: --initial-cluster-state=auto requires package embed")
	}
	m, err := open(o)
	if err != nil {
		return nil, err
	}
	m.run()
	return m, nil
}

// Stored returns the applied index, and how far the WAL shows the log to be committed. If that is less, only other members have the rest.
func (m *Member) Stored() (applied, stored uint64) {
	return m.Store.Applied.Load(), m.Node.StoredCommit()
}

// Ready is closed once the member has joined a quorum and published its client URLs.
func (m *Member) Ready() <-chan struct{} { return m.ready }
