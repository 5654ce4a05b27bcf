package member

import (
	"context"
	"io"
	"net/http"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quoin.dev/api/version"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/safety/fence"
	"quoin.dev/server/internal/safety/repair"
	"quoin.dev/storage/state/legacy"
)

func (m *Member) wireTransport(c peer.Config) {
	c.LocalID, c.ClusterID = m.id, m.clusterID
	c.PeerURLs = config.Strings(m.cfg.Cluster.InitialAdvertisePeerURLs)
	c.Version, c.MinVersion, c.Software = version.API, legacy.Etcd34, "quoin/"+version.Product
	c.ReadTimeout, c.WriteTimeout = m.cfg.Raft.ReadTimeout, m.cfg.Raft.WriteTimeout
	c.Logger, c.Observer = m.logger.WithOptions(zap.WrapCore(twentyEachMinute)), m.meter.Peers
	m.meter.Peers.Removed = events{m}.IsRemoved
	c.Raft, c.SnapshotDir, c.Gate = events{m}, snapshotDir{m}, m.fence
	c.OnRemoved = m.reportRemoved
	c.QueueBytes = 2 * m.shares.PeerBytes // above what raft keeps in flight, so that a healthy link loses nothing
	c.ProcessNeverBlocks = true
	c.AwaitCapacity = func(ctx context.Context) { m.node.AwaitCapacity(ctx) }
	m.transport = peer.New(c)
	m.topology = leadership.Topology{ID: m.id, Cluster: m.store.Cluster, ActiveSince: m.activeSince, Stalled: m.stalled}
}

// twentyEachMinute logs each message at most twenty times per minute. A member of another cluster is rejected every 100 ms.
func twentyEachMinute(core zapcore.Core) zapcore.Core {
	return zapcore.NewSamplerWithOptions(core, time.Minute, 20, 0)
}

func (m *Member) wireRaft() (err error) {
	m.node, err = raftnode.New(raftnode.Config{
		ID:            m.id,
		TickInterval:  m.cfg.Raft.HeartbeatInterval,
		ElectionTicks: m.cfg.Raft.ElectionTicks(),
		PreVote:       m.cfg.Raft.PreVote,
		Storage:       m.dir.Log,
		Limits:        m.raftLimits(),
		Applied:       m.dir.Snapshot.GetMetadata().GetIndex(),
		Bootstrap:     m.dir.Founders,
		WAL:           witnessedWAL{m.dir.WAL, m.fence},
		Machine:       events{m},
		Guard:         m.fence,
		SaveSnapshot:  func(s *raftpb.Snapshot) error { return m.snapshots.SaveReceived(s) },
		Send:          m.transport.Send,
		SendSnapshot:  func(message *raftpb.Message) { m.catchup.Start(message) },
		LeaderChanged: m.tracker.Update,
		ReadReady:     func(r raft.ReadState) { m.reads.Respond(r) },
		Fatal:         m.fatal,
		Logger:        m.logger,
	})
	if err != nil {
		return err
	}
	m.meter.Node = m.node.Meter()
	m.appending.Store(m.node)
	return nil
}

// awaitSynced waits until the WAL has synced the log up to an applied index. Before raft exists, the whole log is synced.
func (m *Member) awaitSynced(index uint64) error {
	if node := m.appending.Load(); node != nil {
		return node.AwaitSynced(index)
	}
	return nil
}

// witnessedWAL saves what the fence has seen of the peers before each append, and so before each acknowledgement and vote.
type witnessedWAL struct {
	raftnode.WAL
	fence *fence.Fence
}

func (w witnessedWAL) Append(state *raftpb.HardState, entries []*raftpb.Entry) error {
	if err := w.fence.SaveSightings(); err != nil {
		return err
	}
	return w.WAL.Append(state, entries)
}

// events implements peer.Raft and raftnode.Machine. It routes what the transport and raft report to components that are created
// after them.
type events struct{ m *Member }

func (e events) Process(_ context.Context, message *raftpb.Message) error {
	if from := message.GetFrom(); e.m.dir.Accepts(from) && e.m.mixed.Accepts(from) {
		e.m.node.Step(message)
		e.m.catchup.Observe(message)
	}
	return nil
}

func (e events) IsRemoved(id uint64) bool             { return e.m.store.Cluster().IsRemoved(id) }
func (e events) ReportUnreachable(id uint64)          { e.m.node.ReportUnreachable(id) }
func (e events) ReportUnsent(message *raftpb.Message) { e.m.proposer.RetryUnsent(message) }
func (e events) ReportSnapshot(id uint64, ok bool)    { e.m.snapshots.Node.ReportSnapshot(id, ok) }
func (e events) ReportGone(id uint64)                 { e.m.node.ReportGone(id) }
func (e events) Apply(entries []*raftpb.Entry)        { e.m.applier.Apply(entries) }
func (e events) Install(snapshot *raftpb.Snapshot)    { e.m.applier.Install(snapshot) }

// PeerHandler serves the peer port: raft traffic, the member list, versions, hashes and forwarded requests.
func (m *Member) PeerHandler() http.Handler {
	server := &peerhttp.Server{
		ClusterID: m.clusterID, RequestTimeout: m.cfg.RequestTimeout(), Raft: m.transport.Handler(),
		Lineage: m.fence, Process: m.fence.Process(), HoldsVersion: m.cfg.Cluster.HoldVersion,
		Cluster: m.store.Cluster, Versions: m.Versions, Downgrading: m.versions.Downgrading,
		HashKV: m.unlessAbstaining(m.store.HashKV), RunningHashKV: m.unlessAbstaining(m.store.RunningHashKV),
		State: m.stateAt, Promote: m.reconfig.PromoteLocal, Renew: m.leases.RenewLocal, TimeToLive: m.leases.TimeToLiveLocal,
		Space: m.space.Report, AuthorizePromotion: m.authorizePromotion,
	}
	mux := http.NewServeMux()
	mux.Handle("/", server.Handler())
	mux.Handle(http.MethodPost+" "+repair.PathPrefix, m.donor)
	mux.HandleFunc(http.MethodPost+" "+recheckPath, m.serveRecheck)
	// Release 0.5.0 asks for checksums of log entries before it repairs outvoted data. It accepts that there are none.
	mux.HandleFunc(http.MethodPost+" /quoin/entries", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}\n") })
	return m.readiness.Observe(mux)
}

// reportRemoved handles a peer's notice. Restored members may be a quorum of an outdated copy, so they obey a peer that the restore named
// and that they have never met. A peer that was added later has no name until it has joined.
func (m *Member) reportRemoved(by uint64) {
	state := m.fence.State()
	peer, _ := m.topology.Cluster().Member(by)
	if _, met := state.Peers[by]; !state.Restored || met || peer.Name == "" {
		m.links.ReportRemoved(by)
		return
	}
	m.logger.Warn("this restored member obeys a removal notice from a peer that it has never met; "+
		"before you discard either, check which of the two has the newer data", zap.String("remote-peer-name", peer.Name))
	m.links.Leave()
}
