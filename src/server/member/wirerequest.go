package member

import (
	"cmp"
	"context"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/snapshotter"
	"quoin.dev/server/internal/data/space"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/limits/memlimit"
	"quoin.dev/server/internal/request/access"
	"quoin.dev/server/internal/request/applier"
	"quoin.dev/server/internal/request/leasekeeper"
	"quoin.dev/server/internal/request/mixed"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/server/internal/safety/fence"
	"quoin.dev/server/internal/safety/standing"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/wal"
)

// requestLayer holds a request's way through the log, and the upkeep of the data that needs raft.
type requestLayer struct {
	Proposer  *proposal.Proposer
	Access    *access.Guard
	Leases    *leasekeeper.Keeper
	Snapshots *snapshotter.Snapshotter

	alarms    proposal.Alarms
	quota     *space.Quota
	space     *space.Manager
	mixed     *mixed.Peers
	retention snapshotter.Retention
	catchup   *snapshotter.CatchupSender
	applier   *applier.Applier
}

// newRequestLayer may ask the peers for their releases, until ctx ends.
func newRequestLayer(ctx context.Context, b baseLayer, d dataLayer, c consensusLayer, up *hooks) requestLayer {
	quota := newQuota(b, d)
	proposer := newProposer(b, d, c, quota)
	alarms := proposal.Alarms{Proposer: proposer, Store: d.Store}
	releases := newMixedPeers(ctx, b, d, c, proposer.Dialect)
	positions := snapshotter.Peers{
		IDs: c.Topology.Others, Status: c.Node.Status, ActiveSince: c.transport.ActiveSince, Committed: d.Fence.Committed,
		FeedPositions: c.Node.FeedPositions, Silence: c.Node.Silence,
	}
	snapshots := newSnapshotter(b, d, c, positions)
	kept := snapshotter.Retention{
		Snapshots: snapshots, Peers: positions,
		WithholdsDatabase: func(follower, index uint64) bool { return up.arbiter.WithholdsDatabase(follower, index) },
	}
	guard := &access.Guard{
		Config: b.Config, Users: d.Store.Auth, Tokens: d.tokens, Passwords: auth.NewPasswords(int(b.Config.Security.BcryptCost)),
		Store: d.Store, Reads: c.reads, Proposer: proposer, Dialect: proposer.Dialect, Admit: d.footprint.Admit,
		MaxCheapTokens: 1 << 16, // about 10 MB
	}
	leases := &leasekeeper.Keeper{
		ID: d.ID, Config: b.Config, Logger: b.logger, Stopper: b.stopper, Node: c.Node, Clock: d.Store.Clock, Store: d.Store,
		Health: b.Health, Reads: c.reads, Proposer: proposer, Peers: b.forwarder,
		AtLeader: c.Leadership.AtLeader, LeaderChanged: b.LeaderTracker.Subscribe(), Root: guard.Root,
	}
	applyLoop := applier.New(applier.Deps{
		ID: d.ID, Config: b.Config, Logger: b.logger, Meter: b.Meter.Meter, Stopper: b.stopper, OnFatal: b.fatal, Node: c.Node,
		Store: d.Store, Snaps: d.dir.Snaps, WAL: d.dir.WAL, Quota: quota, Proposer: proposer, Snapshots: snapshots, Links: c.Links,
		V2: legacy.V2Warner{Logger: b.sampled}, SampledLogger: b.sampled, PeersAllow: releases.Allow,
		Alarmed: func(raised bool) { up.standing.Alarmed(raised) },
		Installed: func() {
			up.standing.Send(standing.Installed)
			up.publisher.SnapshotInstalled()
			d.dir.FreeSpace()
		},
	}, d.dir.Snapshot)
	return requestLayer{
		Proposer:  proposer,
		Access:    guard,
		Leases:    leases,
		Snapshots: snapshots,
		alarms:    alarms,
		quota:     quota,
		space:     newSpaceManager(b, d, c, quota, alarms),
		mixed:     releases,
		retention: kept,
		catchup:   newCatchupSender(b, d, c, kept, up),
		applier:   applyLoop,
	}
}

func newQuota(b baseLayer, d dataLayer) *space.Quota {
	return space.NewQuota(space.QuotaOptions{
		LimitBytes: b.Config.Storage.Quota(), Stopper: b.stopper,
		Database: func() space.Database {
			_, current := d.Store.Current()
			return current
		},
		Alarmed: func() bool { return len(d.Store.Alarms(pb.AlarmType_NONE)) > 0 },
		Stalled: b.diskStalled,
	})
}

func newProposer(b baseLayer, d dataLayer, c consensusLayer, quota *space.Quota) *proposal.Proposer {
	return proposal.New(proposal.Deps{
		Config: b.Config, Logger: b.logger, Stopper: b.stopper, Meter: b.Meter.Meter, Health: b.Health,
		Node: c.Node, IDs: c.ids, Applied: d.Store.Applied, Reads: c.reads, TimeoutError: c.Leadership.TimeoutError,
		InFlightBytes: b.shares.ProposedBytes, CheckQuota: quota.Check, AwaitSpace: quota.Await, AwaitDisk: d.Store.Admit,
		SpaceAlarms: func() []*pb.AlarmMember { return d.Store.Alarms(pb.AlarmType_NOSPACE) },
		Dialect:     legacy.Dialect{Cluster: func() string { return d.Store.Cluster().Version() }, EtcdPeers: c.transport.EtcdVersions},
	})
}

func newMixedPeers(ctx context.Context, b baseLayer, d dataLayer, c consensusLayer, dialect legacy.Dialect) *mixed.Peers {
	var atStart map[uint64]string
	if dialect.MaySkipChecks() {
		atStart = mixed.Survey(ctx, b.Config.PeerDialTimeout(), c.Topology, b.peers)
	}
	return &mixed.Peers{
		Logger: b.sampled, Reads: c.reads, Dialect: dialect,
		View: d.Store.View, Users: d.Store.Auth, IDs: c.Topology.Others,
		RunsQuoin: func(id uint64) bool {
			software, _ := c.transport.Software(id)
			return software != ""
		},
		Release: func(id uint64) string {
			if release, connected := c.transport.EtcdVersion(id); connected {
				return release
			}
			return atStart[id]
		},
	}
}

func newSnapshotter(b baseLayer, d dataLayer, c consensusLayer, positions snapshotter.Peers) *snapshotter.Snapshotter {
	return &snapshotter.Snapshotter{
		Config: b.Config, Logger: b.logger, Stopper: b.stopper, OnFatal: b.fatal, Health: b.Health,
		Node: snapshotNode{c.Node, d.Fence}, Store: d.Store, Log: d.dir.Log, WAL: d.dir.WAL, Snaps: d.dir.Snaps,
		AfterBytes: b.shares.SnapshotAfterBytes, CatchupBytes: b.shares.CatchupBytes, StallBytes: b.shares.StallBytes,
		SegmentBytes: cmp.Or(d.dir.WALOptions.SegmentBytes, wal.DefaultSegmentBytes),
		Transmit:     c.transport.SendSnapshot, OnRelease: d.dir.FreeSpace,
		Lacks: positions.FollowerLacks, ResumePoints: positions.ResumePoints,
	}
}

// snapshotNode reports the result of a transfer to the fence as well as to raft.
type snapshotNode struct {
	*raftnode.Node
	fence *fence.Fence
}

func (n snapshotNode) ReportSnapshot(id uint64, ok bool) {
	n.fence.SnapshotSent(id, ok)
	n.Node.ReportSnapshot(id, ok)
}

func newCatchupSender(b baseLayer, d dataLayer, c consensusLayer, kept snapshotter.Retention, up *hooks) *snapshotter.CatchupSender {
	return &snapshotter.CatchupSender{
		Logger: b.sampled, Stopper: b.stopper, Node: c.Node, Log: d.dir.Log, WAL: d.dir.WAL,
		Heartbeat: b.Config.Raft.HeartbeatInterval, InflightBytes: b.shares.PeerBytes, Send: c.transport.Send,
		SendSnapshot: func(message *raftpb.Message) { up.arbiter.SendUndisputed(message) },
		MaxBytes:     kept.MaxCatchupBytes,
	}
}

// askForSpace returns a function that gets a member's report. Unlike a comparison, it asks members that are rejoining too, since they
// have a disk.
func askForSpace(b baseLayer, d dataLayer, c consensusLayer) func(context.Context, uint64) (peerhttp.SpaceReport, error) {
	return func(ctx context.Context, member uint64) (peerhttp.SpaceReport, error) {
		return peerhttp.AnyURL(ctx, c.Topology.PeerURLs(member), func(ctx context.Context, url string) (peerhttp.SpaceReport, error) {
			return b.peers.Space(ctx, url, d.ClusterID)
		})
	}
}

func newSpaceManager(b baseLayer, d dataLayer, c consensusLayer, quota *space.Quota, alarms proposal.Alarms) *space.Manager {
	return space.New(space.Deps{
		ID: d.ID, Logger: b.logger, Stopper: b.stopper, Store: d.Store, Quota: quota,
		Leads:   c.leads,
		Serving: func() bool { return c.Node.Leader() != 0 && b.Health.Check(health.ServeKeys) == nil },
		Stalled: b.diskStalled,
		Others:  c.Topology.Others, Ask: askForSpace(b, d, c), Compact: alarms.Proposer.CompactAt, Disarm: alarms.DisarmNoSpace,
	}, space.Options{
		AutoDefrag: b.Config.Storage.AutoDefrag, DropHistory: b.Config.Compaction.Mode == config.CompactionModeQuota,
		Timeout: b.Config.RequestTimeout(),
	})
}

// residentBytes returns the memory that grows with the data, or while the disk stalls.
func residentBytes(b baseLayer, d dataLayer, r requestLayer) int64 {
	stalled := r.Snapshots.ExcessBytes() + 2*unflushedExcessBytes(d.Store, b.shares) // bbolt needs as much again
	return d.footprint.DataBytes() + stalled
}

// unflushedExcessBytes returns by how much the write buffer has outgrown its usual share.
func unflushedExcessBytes(s *store.Store, shares memlimit.Shares) (bytes int64) {
	s.TryView(func(_ *apply.State, b *backend.Backend) { bytes = max(0, b.Pending().Bytes-shares.WriteBufferBytes) })
	return bytes
}
