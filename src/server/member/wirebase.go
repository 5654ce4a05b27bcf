package member

import (
	"cmp"
	"net/http"
	"sync"

	"go.uber.org/zap"

	"quoin.dev/pkg/meter"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/base/stats"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/data/aside"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/internal/limits/memlimit"
	"quoin.dev/server/internal/safety/repair"
	"quoin.dev/storage/wal"
)

// baseLayer holds what needs no open file. A repair uses it after the start has failed.
type baseLayer struct {
	Config        *config.Config
	Meter         *Meter
	Health        *health.State
	LeaderTracker *leadership.Tracker
	Budget        *budget.Budget
	Repairs       *repair.Recorder

	logger  *zap.Logger
	sampled *zap.Logger // shared, because a sampler takes 450 kB
	tasks   *meter.Tasks
	stopper *base.Stopper
	fatal   func(error)
	ready   chan struct{} // see Member.Ready
	shares  memlimit.Shares
	aside   *aside.Store
	reserve *datadir.Reserve

	load func() leadership.Load

	network   peer.Config
	restarts  *restartChecker
	peers     peerhttp.Client
	forwarder peerhttp.Client // for what clients make this member ask the leader
}

func newBaseLayer(o Options, up *hooks) baseLayer {
	cfg, logger := o.Config, o.Logger
	stopper, conditions := base.NewStopper(), health.New(logger)
	setAside := aside.New(o.DataFS, cfg.MemberDir(), cfg.Storage.MaxRepairs, logger)
	repairs := &repair.Recorder{Logger: logger, Tracker: o.Repairs, Aside: setAside, Health: conditions}
	var failed sync.Once
	fatal := func(err error) {
		failed.Do(func() {
			repairs.NoteDamage(err)
			o.Fatal(err)
		})
	}

	counters := &Meter{Meter: stats.New(), Peers: new(peer.Meter)}
	counters.Backend.Tasks, counters.KV.Tasks, counters.Snap.Tasks = o.Tasks, o.Tasks, o.Tasks

	dialer := o.Dialer
	if dialer == nil {
		dialer = peerhttp.NewDialer(cfg, logger)
	}
	network := peer.Config{
		TLS: o.PeerTLS, Secured: o.PeerSecured, Dialer: lifetimeDialer{dialer, stopper.Context()}, DialTimeout: cfg.PeerDialTimeout(),
	}
	forwarding := network
	forwarding.MaxConnsPerHost = o.ForwardConnections

	shares, clients := divideMemory(o, up)
	return baseLayer{
		Config:        cfg,
		Meter:         counters,
		Health:        conditions,
		LeaderTracker: leadership.NewTracker(logger, cfg.Raft.ElectionTimeout),
		Budget:        clients,
		Repairs:       repairs,
		logger:        logger,
		sampled:       twentyEachMinute(logger),
		tasks:         o.Tasks,
		stopper:       stopper,
		fatal:         fatal,
		ready:         make(chan struct{}),
		shares:        shares,
		aside:         setAside,
		reserve:       datadir.NewReserve(cfg, logger, o.WALSegmentBytes, setAside, vfs.OS()),
		load:          o.Load,
		network:       network,
		restarts:      &restartChecker{inspectTLS: o.InspectTLS, turn: make(chan struct{}, 1)},
		peers:         peerhttp.Client{HTTP: &http.Client{Transport: peer.NewRoundTripper(network)}},
		forwarder:     peerhttp.Client{HTTP: &http.Client{Transport: peer.NewRoundTripper(forwarding)}},
	}
}

// divideMemory returns the sizes of the member's buffers, and the budget of its clients.
func divideMemory(o Options, up *hooks) (memlimit.Shares, *budget.Budget) {
	limit := memlimit.Limit{Bytes: cmp.Or(o.Config.Limits.MemoryBudgetBytes, o.MemoryBytes, memlimit.AmpleBytes)}
	if o.Memory != nil {
		limit = o.Memory.Limit()
	}
	maxRequestBytes := int64(o.Config.Limits.MaxRequestBytes)
	shares := memlimit.Divide(limit, maxRequestBytes)
	if !o.Config.Features.Enabled(config.FeatureApplyBeforeSync) {
		shares.StallBytes = 0
	}
	return shares, budget.New(budget.Options{
		LimitBytes: limit.Bytes, MaxRequestBytes: maxRequestBytes, Gauge: o.Memory, Logger: o.Logger,
		Resident: func() int64 { return up.resident() },
	})
}

func (b *baseLayer) walOptions(o Options) wal.Options {
	files := o.FS
	if b.Config.Storage.UnsafeNoFsync {
		files = vfs.NoSync(files)
	}
	return wal.Options{
		FS: files, SegmentBytes: o.WALSegmentBytes, Logger: b.logger, Meter: b.Meter.WAL,
		RequireSpace: func(bytes int64) { b.reserve.Require(b.Config.WALPath(), bytes) },
	}
}

func (b *baseLayer) diskStalled() bool { return b.Health.Reason(health.DiskStalled) != nil }

func (b *baseLayer) closeConnections() {
	b.peers.HTTP.CloseIdleConnections()
	b.forwarder.HTTP.CloseIdleConnections()
}
