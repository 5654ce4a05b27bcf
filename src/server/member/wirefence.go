package member

import (
	"cmp"
	"context"
	"time"

	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/server/internal/safety/fence"
	"quoin.dev/storage/state/membership"
)

// listenFirst is the least time that an empty member that --initial-cluster lists alone waits to be contacted by a cluster that has
// grown from it. Peers try every 100 ms.
const listenFirst = 300 * time.Millisecond

func (m *Member) openFence() (err error) {
	o := fence.Options{
		DataDir: m.cfg.DataDir, AutoRejoin: m.cfg.Cluster.AutoRejoin,
		ElectionTimeout: m.cfg.Raft.ElectionTimeout, RequestTimeout: m.cfg.RequestTimeout(),
	}
	if len(m.dir.Founders) == 1 && m.cfg.Explicit("initial-cluster") {
		o.Listen = max(listenFirst, 3*m.cfg.Raft.HeartbeatInterval)
	}
	if m.dir.Forgot() != "" {
		o.Forgot = whyForgot(m.dir.Forgot())
	}
	m.fence, err = fence.Open(o, fence.Data{
		MemberID: m.id, ClusterID: m.clusterID, FS: m.dir.WALOptions.FS, WALDir: m.cfg.WALPath(), Position: m.dir.WAL.Position,
		Log: m.dir.Log, Applied: m.store.ConsistentIndex(), Bootstraps: len(m.dir.Founders) > 0, Forced: m.dir.Forced(),
		Volumes: m.dir.Volumes(),
		Origin: func() (lineage.Origin, error) {
			revision, hash, err := m.store.Fingerprint()
			return lineage.Origin{Revision: revision, Hash: hash}, err
		},
	})
	return err
}

func (m *Member) wireFence() {
	m.fence.Deps = fence.Deps{
		Logger: m.logger, Stopper: m.stopper, Health: m.health, Applied: m.store.Applied, Reads: m.reads, Node: m.node,
		Peers: peerhttp.Client{HTTP: m.peers.HTTP, From: m.id},
		Members: func() []membership.Member {
			if m.dir.Forcing() {
				return nil // the others are about to be removed
			}
			return m.topology.Members()
		},
		IsPeer:       func(id uint64) bool { return m.dir.Accepts(id) && !m.store.Cluster().IsRemoved(id) },
		Backlogged:   func() bool { return m.monitor.Backlogged() },
		SendSnapshot: m.sendUndisputed,
		OnSplit:      m.abandonIfUnused,
		OnFatal:      m.fatal,
	}
}

// recordServed tells the fence when the member has become part of a quorum.
func (m *Member) recordServed() {
	if m.stopper.Await(context.Background(), m.ready) == nil {
		m.fence.SetServed()
	}
}

// abandonIfUnused gives up a cluster of one that this member has bootstrapped by accident, if no client has changed it. So a peer
// that comes later than listenFirst still makes the member rejoin.
func (m *Member) abandonIfUnused(cluster []membership.Member) {
	if !m.cfg.Cluster.AutoRejoin || !m.unused() {
		return
	}
	var err error
	if m.node.Stop(); m.unused() { // a write may have been in flight
		err = m.dir.Abandon(m.id, m.clusterID, cluster)
	}
	m.fatal(cmp.Or(err, ErrStartOver))
}

func (m *Member) unused() bool {
	m.store.LockApply()
	defer m.store.UnlockApply()
	s, _ := m.store.Current()
	revision, err := m.store.Revision()
	return err == nil && revision == lineage.Empty.Revision && s.Leases.Len() == 0 && len(s.Members.Members()) == 1 &&
		len(s.Auth.View().Users())+len(s.Auth.View().Roles()) == 0
}

// activeSince returns since when a peer has been connected. A rejoining one counts as down, since no quorum can rely on it.
func (m *Member) activeSince(id uint64) time.Time {
	if !m.fence.Votes(id) {
		return time.Time{}
	}
	return m.transport.ActiveSince(id)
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
