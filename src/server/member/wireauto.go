package member

import (
	"context"
	"net/http"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/cluster/autocluster"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/request/access"
)

// AutoCluster implements --initial-cluster-state=auto for one start of a member. The caller creates it, because its peers must
// reach it before the member runs.
type AutoCluster = autocluster.Agent

// NewAutoCluster returns the value for Options.Auto, which a PeerPort must serve. It uses Config, Logger, PeerTLS, PeerSecured,
// FS, DataFS and Dialer.
// It fails if --initial-cluster is invalid or does not list the member.
func NewAutoCluster(o Options) (*AutoCluster, error) {
	cfg, c := o.Config, o.Config.Cluster
	o = o.withFileSystems()
	if o.Dialer == nil {
		o.Dialer = peerhttp.NewDialer(cfg, zap.NewNop())
	}
	network := peer.Config{TLS: o.PeerTLS, Secured: o.PeerSecured, Dialer: o.Dialer, DialTimeout: cfg.PeerDialTimeout()}
	return autocluster.New(autocluster.Options{
		Name: cfg.Name, InitialCluster: c.InitialCluster, Token: c.InitialClusterToken, SizeFile: c.SizeFile, Backup: c.BootstrapBackup,
		MaxShutdownDelay: c.MaxShutdownDelay, ScaleDownWait: c.ScaleDownWait, DataDir: cfg.DataDir, WALDir: cfg.WALDir,
		ElectionTimeout: cfg.Raft.ElectionTimeout,
		FS:              o.DataFS, WALFS: o.FS, Client: &http.Client{Transport: peer.NewRoundTripper(network)}, Logger: o.Logger,
	})
}

// runAutoCluster lets the agent report on this member, and resize the cluster.
func (m *Member) runAutoCluster(agent *AutoCluster) {
	if agent == nil {
		return
	}
	m.auto = agent
	agent.Attach(&autocluster.Member{
		ClusterID: m.clusterID, Topology: m.topology, Applied: m.store.Applied.Load, Leader: m.node.Leader, Ready: m.inService,
		Leaving: m.links.Leaving(), ReportRemoved: m.links.ReportRemoved, MoveLeader: m.leadership.Move,
		Leaderless: func() time.Time {
			since, _ := m.tracker.Leaderless()
			return since
		},
		AddLearner: func(ctx context.Context, peerURLs []string) error {
			_, _, err := m.reconfig.Add(ctx, peerURLs, true)
			return err
		},
		Promote: func(ctx context.Context, id uint64) error {
			_, err := m.reconfig.PromoteLocal(ctx, id)
			return err
		},
		Remove: func(ctx context.Context, id uint64) error {
			_, err := m.reconfig.Remove(ctx, id)
			return err
		},
	})
	m.stopper.Go(func() { agent.Run(m.stopper.Context()) })
}

// inService reports whether the member has joined a quorum, still has a leader, and is healthy.
func (m *Member) inService() bool {
	select {
	case <-m.links.Leaving():
		return false
	default:
	}
	select {
	case <-m.ready:
		return m.health.Check(health.Ready) == nil && m.tracker.HasLeader()
	default:
		return false
	}
}

// keepRootUser implements --root-password-file.
func (m *Member) keepRootUser() {
	path := m.cfg.Security.RootPasswordFile
	if path == "" || m.stopper.Await(context.Background(), m.ready) != nil {
		return
	}
	access.RootKeeper{Path: path, Timeout: 2 * m.cfg.RequestTimeout(), Guard: m.access, Logger: m.logger}.Run(m.stopper.Context())
}
