package member

import (
	"cmp"
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/cluster/bootstrap"
	"quoin.dev/server/internal/cluster/reconfig"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/data/watch"
	"quoin.dev/server/internal/limits/memlimit"
	"quoin.dev/server/internal/request/footprint"
	"quoin.dev/server/internal/safety/fence"
	"quoin.dev/server/internal/safety/repair"
	"quoin.dev/server/internal/safety/standing"
	authtoken "quoin.dev/server/token"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
)

// listenFirst is the least time that an empty member that --initial-cluster lists alone waits to be contacted by a cluster that has
// grown from it. Peers try every 100 ms.
const listenFirst = 300 * time.Millisecond

// dataLayer holds the open data directory.
type dataLayer struct {
	ID, ClusterID uint64
	Store         *store.Store
	Fence         *fence.Fence // has a file in the directory; newSafetyLayer sets its dependencies

	tokens    auth.TokenProvider
	footprint *footprint.Guard
	dir       *datadir.Dir
}

// openDataLayer opens or creates the data directory. The caller must close the result, also after an error.
func openDataLayer(o Options, b baseLayer, up *hooks) (d dataLayer, err error) {
	if d.tokens, err = newTokens(b, up); err != nil {
		return d, err
	}
	d.Store = newStore(o, b, d.tokens, up)
	d.footprint = newFootprintGuard(o.Memory, b, d.Store)
	if d.dir, err = openDirectory(o, b, d.Store); err != nil {
		return d, err
	}
	d.ID, d.ClusterID = d.dir.ID, d.dir.ClusterID
	d.Store.DefragmentAtStart()
	d.Fence, err = openFence(b.Config, d.dir, d.Store)
	return d, err
}

// closeFiles closes what is open.
func (d dataLayer) closeFiles() {
	if d.Store != nil {
		d.Store.Close()
		d.tokens.Close()
	}
	if d.Fence != nil {
		d.Fence.Close()
	}
	if d.dir != nil {
		d.dir.Close()
	}
}

func newTokens(b baseLayer, up *hooks) (auth.TokenProvider, error) {
	options, err := authtoken.Parse(b.Config.Security.AuthToken)
	if err != nil {
		return nil, err
	}
	awaitLogin := func(ctx context.Context, index uint64) error {
		return up.store.Applied.Await(ctx, b.stopper, index-legacy.TokenOffset(up.store.Cluster().Version()))
	}
	return authtoken.New(options, authtoken.Env{Logger: b.logger, SimpleTTL: b.Config.Security.AuthTokenTTL, Applied: awaitLogin})
}

func newStore(o Options, b baseLayer, tokens auth.TokenProvider, up *hooks) *store.Store {
	databaseDir := sync.OnceValue(b.reserve.DatabaseDir) // at the first flush, when the file is open
	s := store.New(store.Deps{
		Config: b.Config, Logger: b.logger, Meter: b.Meter.Meter, OnFatal: b.fatal, FS: o.DataFS, Loader: o.loader,
		Applied: new(base.AppliedIndex), Clock: lease.NewClock(), Auth: auth.New(tokens), Watches: watch.New(b.logger),
		PendingBytes: cmp.Or(o.PendingBytes, b.shares.WriteBufferBytes),
		StallBytes:   b.shares.StallBytes,
		Transfers:    &b.reserve.Transfers,
		RequireSpace: func(bytes int64) bool { return b.reserve.Require(databaseDir(), bytes) },
		RequestSpace: b.reserve.RequestForDatabase,
		SetAside:     func(path string) error { return b.Repairs.KeepReplaced(o.DataFS, path) },
		AwaitLog: func(index uint64) error {
			if node := up.flushedLog.Load(); node != nil {
				return node.AwaitSynced(index)
			}
			return nil // before raft exists, the whole log is synced
		},
		InDoubt: func() bool {
			if up.arbiter != nil {
				return up.arbiter.InDoubt()
			}
			return standing.StoredInDoubt(o.FS, b.Config.WALPath()) // the start is completing an interrupted installation
		},
	})
	s.Watches.LimitBuffer(b.shares.WatchBytes)
	b.Meter.Leases, b.Meter.Watches = s.Clock.Meter(), s.Watches.Meter()
	return s
}

func newFootprintGuard(memory *memlimit.Gauge, b baseLayer, s *store.Store) *footprint.Guard {
	return &footprint.Guard{
		Memory:  memory,
		TryView: func(f func(*apply.State)) { s.TryView(func(state *apply.State, _ *backend.Backend) { f(state) }) },
		Refused: func(err error) {
			b.Meter.Refused.Inc("memory")
			b.sampled.Warn("refused a write that does not fit into the memory", zap.Error(err))
		},
	}
}

func openDirectory(o Options, b baseLayer, s *store.Store) (*datadir.Dir, error) {
	finder := bootstrap.Finder{Config: b.Config, Logger: b.logger, Resolver: o.Resolver, Client: b.peers.HTTP}
	finder.Auto = func(ownID uint64) (membership.Identity, error) { return o.Auto.Find(o.Context, ownID) }
	return datadir.Open(datadir.Deps{
		Config: b.Config, Logger: b.logger, SnapMeter: b.Meter.Snap, Store: s, FS: o.DataFS, WALOptions: b.walOptions(o), Aside: b.aside,
		Restarted:    o.Restarted,
		Lock:         o.Lock,
		ReleaseFiles: b.reserve.RequireAll,
		FindIdentity: finder.Find,
		PeerVersion:  func(url string) string { return b.peers.Version(o.Context, url).Server },
		PeerIsDown:   func(urls []string) bool { return reconfig.PeerIsDown(o.Context, b.Config, b.peers, urls) },
		CheckCluster: func(id, clusterID uint64) error {
			disconnected := leadership.Topology{ID: id, Cluster: s.Cluster, ActiveSince: func(uint64) time.Time { return time.Time{} }}
			return newClusterCheck(b, clusterID, disconnected).CheckDirectory()
		},
	})
}

func openFence(cfg *config.Config, dir *datadir.Dir, s *store.Store) (*fence.Fence, error) {
	o := fence.Options{
		DataDir: cfg.DataDir, AutoRejoin: cfg.Cluster.AutoRejoin,
		ElectionTimeout: cfg.Raft.ElectionTimeout, RequestTimeout: cfg.RequestTimeout(),
	}
	if len(dir.Founders) == 1 && cfg.Explicit("initial-cluster") {
		o.Listen = max(listenFirst, 3*cfg.Raft.HeartbeatInterval)
	}
	if dir.Forgot() != "" {
		o.Forgot = repair.WhyForgot(dir.Forgot())
	}
	return fence.Open(o, fence.Data{
		MemberID: dir.ID, ClusterID: dir.ClusterID, FS: dir.WALOptions.FS, WALDir: cfg.WALPath(), Position: dir.WAL.Position,
		Log: dir.Log, Applied: s.ConsistentIndex(), Bootstraps: len(dir.Founders) > 0, Forced: dir.Forced(),
		Volumes: dir.Volumes(),
		Origin: func() (lineage.Origin, error) {
			revision, hash, err := s.Fingerprint()
			return lineage.Origin{Revision: revision, Hash: hash}, err
		},
	})
}
