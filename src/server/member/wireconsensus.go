package member

import (
	"context"
	"io"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/api/version"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/cluster/reconfig"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/server/internal/safety/fence"
	"quoin.dev/storage/state/legacy"
)

// consensusLayer holds raft and the connections to the peers.
type consensusLayer struct {
	Node       *raftnode.Node
	Topology   leadership.Topology
	Leadership *leadership.Controller
	Handover   *leadership.Monitor // finds members that should not lead
	Links      *reconfig.Links

	transport *peer.Transport
	ids       *proposal.IDs // of read index requests and proposals
	reads     *readindex.Barrier
}

// newConsensusLayer leaves nothing to stop if it fails.
func newConsensusLayer(b baseLayer, d dataLayer, up *hooks) (consensusLayer, error) {
	routes := &events{store: d.Store, dir: d.dir, up: up}
	handover := leadership.NewMonitor(d.ID, b.Config)
	transport := newTransport(b, d, handover, routes, up)
	node, err := newRaftNode(b, d, transport, routes, up)
	if err != nil {
		transport.Stop()
		return consensusLayer{}, err
	}
	b.Meter.Node = node.Meter()
	topology := newTopology(b, d, transport)
	ids := proposal.NewIDs(d.ID, time.Now())
	controller := &leadership.Controller{
		ID: d.ID, Config: b.Config, Logger: b.logger, Stopper: b.stopper, Node: node, Topology: topology, Tracker: b.LeaderTracker,
		Ailing: handover.Ailing,
		Append: func(ctx context.Context) error { return up.proposer.AppendNoOp(ctx) },
	}
	reads := readindex.New(readindex.Deps{
		Node: node, NextID: ids.Next, Applied: d.Store.Applied, Meter: b.Meter.Meter, LeaderChanged: b.LeaderTracker.Subscribe(),
	})
	links := reconfig.NewLinks(reconfig.LinkDeps{
		ID: d.ID, Config: b.Config, Logger: b.logger, Stopper: b.stopper,
		Transport: transport, Topology: topology, Reads: reads, Leadership: controller, Peers: b.peers, Lineage: d.Fence,
	})
	return consensusLayer{
		Node: node, Topology: topology, Leadership: controller, Handover: handover, Links: links,
		transport: transport, ids: ids, reads: reads,
	}, nil
}

func (c consensusLayer) leads() bool { return c.Node.Leader() == c.Topology.ID }

func newTransport(b baseLayer, d dataLayer, handover *leadership.Monitor, routes *events, up *hooks) *peer.Transport {
	c := b.network
	c.LocalID, c.ClusterID = d.ID, d.ClusterID
	c.PeerURLs = config.Strings(b.Config.Cluster.InitialAdvertisePeerURLs)
	c.Version, c.MinVersion, c.Software = version.API, legacy.Etcd34, "quoin/"+version.Product
	c.ReadTimeout, c.WriteTimeout = b.Config.Raft.ReadTimeout, b.Config.Raft.WriteTimeout
	c.Logger, c.Observer = b.sampled, b.Meter.Peers
	b.Meter.Peers.Removed = routes.IsRemoved
	c.Raft, c.SnapshotDir, c.Gate = routes, snapshotDir{d.dir, b.reserve}, d.Fence
	c.OnProbe = handover.Probed
	c.OnRemoved = func(by uint64) { up.links.ReceiveNotice(by) }
	c.QueueBytes = 2 * b.shares.PeerBytes // above what raft keeps in flight, so that a healthy link loses nothing
	c.ProcessNeverBlocks = true
	c.AwaitCapacity = func(ctx context.Context) { up.node.AwaitCapacity(ctx) }
	return peer.New(c)
}

func newTopology(b baseLayer, d dataLayer, transport *peer.Transport) leadership.Topology {
	return leadership.Topology{
		ID: d.ID, Cluster: d.Store.Cluster,
		ActiveSince: func(id uint64) time.Time {
			if !d.Fence.Votes(id) {
				return time.Time{} // a rejoining peer counts as down, since no quorum can rely on it
			}
			return transport.ActiveSince(id)
		},
		Stalled: func(id uint64) bool {
			if id == d.ID {
				return b.Health.Stalled()
			}
			return !transport.ActiveSince(id).IsZero() && d.Fence.PeerStalled(id)
		},
	}
}

func newRaftNode(b baseLayer, d dataLayer, transport *peer.Transport, routes *events, up *hooks) (*raftnode.Node, error) {
	s := b.shares
	limits := raftnode.Limits{
		UncommittedBytes: s.UncommittedBytes, BacklogBytes: s.BacklogBytes, ApplyingBytes: s.ApplyingBytes, UnsyncedBytes: s.StallBytes,
		InflightBytes: s.PeerBytes, WindowBytes: s.WindowBytes, ForwardedBytes: s.ForwardedBytes, PendingBytes: s.ProposedBytes,
	}
	return raftnode.New(raftnode.Config{
		ID:            d.ID,
		TickInterval:  b.Config.Raft.HeartbeatInterval,
		ElectionTicks: b.Config.Raft.ElectionTicks(),
		PreVote:       b.Config.Raft.PreVote,
		PlainFailover: b.Config.Features.PlainFailover(),
		Storage:       d.dir.Log,
		Limits:        limits,
		Applied:       d.dir.Snapshot.GetMetadata().GetIndex(),
		Bootstrap:     d.dir.Founders,
		WAL:           witnessedWAL{d.dir.WAL, d.Fence},
		Machine:       routes,
		Guard:         d.Fence,
		SaveSnapshot:  func(s *raftpb.Snapshot) error { return up.snapshots.SaveReceived(s) },
		Send:          transport.Send,
		SendSnapshot:  func(message *raftpb.Message) { up.catchup.Start(message) },
		LeaderChanged: b.LeaderTracker.Update,
		ReadReady:     func(r raft.ReadState) { up.reads.Respond(r) },
		Fatal:         b.fatal,
		Logger:        b.logger,
	})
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
type events struct {
	store *store.Store
	dir   *datadir.Dir
	up    *hooks
}

func (e *events) Process(_ context.Context, message *raftpb.Message) error {
	if from := message.GetFrom(); e.dir.Accepts(from) && e.up.mixed.Accepts(from) {
		e.up.node.Step(message)
		e.up.catchup.Observe(message)
	}
	return nil
}

func (e *events) IsRemoved(id uint64) bool             { return e.store.Cluster().IsRemoved(id) }
func (e *events) ReportUnreachable(id uint64)          { e.up.node.ReportUnreachable(id) }
func (e *events) ReportUnsent(message *raftpb.Message) { e.up.proposer.RetryUnsent(message) }
func (e *events) ReportSnapshot(id uint64, ok bool)    { e.up.snapshots.Node.ReportSnapshot(id, ok) }
func (e *events) ReportGone(id uint64)                 { e.up.node.ReportGone(id) }
func (e *events) Apply(entries []*raftpb.Entry)        { e.up.applier.Apply(entries) }
func (e *events) Install(snapshot *raftpb.Snapshot)    { e.up.applier.Install(snapshot) }

// snapshotDir stores the databases that the leader sends.
type snapshotDir struct {
	dir     *datadir.Dir
	reserve *datadir.Reserve
}

// SaveDB implements peer.SnapshotDir.
func (d snapshotDir) SaveDB(r io.Reader, index uint64) (int64, error) {
	return d.dir.Snaps.SaveDB(d.reserve.SnapshotReader(r), index)
}
