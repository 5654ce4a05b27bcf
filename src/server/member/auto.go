package member

import (
	"context"
	"net/http"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/internal/cluster/autocluster"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/internal/consensus/peerhttp"
)

// NewAutoCluster returns the value for Options.Auto, which implements --initial-cluster-state=auto for one start of a member. A PeerPort
// must serve it before the member runs. It uses Config, Logger, PeerTLS, PeerSecured, FS, DataFS and Dialer.
// It fails if --initial-cluster is invalid or does not list the member.
func NewAutoCluster(o Options) (*autocluster.Agent, error) {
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
func (m *Member) runAutoCluster() {
	m.auto.Attach(&autocluster.Member{
		ClusterID: m.ClusterID, Topology: m.Topology, Applied: m.Store.Applied.Load, Leader: m.Node.Leader, Ready: m.Readiness.InService,
		Leaving: m.Links.Leaving(), ReportRemoved: m.Links.ReportRemoved, MoveLeader: m.Leadership.Move,
		Leaderless: func() time.Time {
			since, _ := m.LeaderTracker.Leaderless()
			return since
		},
		AddLearner: func(ctx context.Context, peerURLs []string) error {
			_, _, err := m.Reconfig.Add(ctx, peerURLs, true)
			return err
		},
		Promote: func(ctx context.Context, id uint64) error {
			_, err := m.Reconfig.PromoteLocal(ctx, id)
			return err
		},
		Remove: func(ctx context.Context, id uint64) error {
			_, err := m.Reconfig.Remove(ctx, id)
			return err
		},
	})
	m.stopper.Go(func() { m.auto.Run(m.stopper.Context()) })
}
