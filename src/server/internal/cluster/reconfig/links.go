package reconfig

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

const (
	// removedGrace is how long a removed member keeps running, to respond to the client that removed it and to let its peers
	// learn of the removal.
	removedGrace = time.Second
	// confirmTimeout is how long a quorum may take to confirm that this member was not removed.
	confirmTimeout = removedGrace / 2
	// drainTimeout is how long messages are still sent to a removed member, so that it learns of the commit. Its own are ignored.
	drainTimeout = removedGrace / 2
)

// LinkDeps are the dependencies of Links.
type LinkDeps struct {
	ID         uint64
	Config     *config.Config
	Logger     *zap.Logger
	Stopper    *base.Stopper
	Transport  *peer.Transport
	Topology   leadership.Topology
	Reads      readindex.Waiter
	Leadership *leadership.Controller
	Peers      peerhttp.Client
	// Lineage tells whether this member was restored, and which peers it has met.
	Lineage interface{ State() lineage.State }
}

// Links keeps the peer connections in line with the applied membership, and handles the removal of this member.
type Links struct {
	LinkDeps
	removing         sync.Once
	leaving, removed chan struct{}
}

// NewLinks returns Links. It opens no connection before Sync or Apply.
func NewLinks(d LinkDeps) *Links {
	return &Links{LinkDeps: d, leaving: make(chan struct{}), removed: make(chan struct{})}
}

// Leaving is closed when this member learns that it was removed.
func (l *Links) Leaving() <-chan struct{} { return l.leaving }

// Removed is closed removedGrace later, when the member should stop.
func (l *Links) Removed() <-chan struct{} { return l.removed }

// Apply updates the connections after a membership change.
func (l *Links) Apply(e membership.Effect) {
	switch {
	case e.Member.ID == l.ID:
		if e.Kind == membership.Removed {
			l.Leave()
		}
	case e.Kind == membership.Added:
		l.Transport.AddPeer(e.Member.ID, e.Member.PeerURLs)
	case e.Kind == membership.Updated:
		l.Transport.UpdatePeer(e.Member.ID, e.Member.PeerURLs)
	case e.Kind == membership.Removed:
		l.drain(e.Member.ID)
		l.Peers.HTTP.CloseIdleConnections() // a new member may take over its address
	}
}

// Sync connects to exactly the given members. It keeps existing connections, which may be carrying proposals to the leader.
func (l *Links) Sync(members []membership.Member) {
	l.Transport.RemoveOthers(membership.IDs(members))
	for _, member := range members {
		if member.ID != l.ID {
			l.Transport.AddPeer(member.ID, member.PeerURLs)
		}
	}
}

// drain disconnects a removed member after drainTimeout.
func (l *Links) drain(id uint64) {
	l.Stopper.Go(func() {
		if l.Stopper.Sleep(drainTimeout) {
			l.Transport.RemovePeer(id)
		}
	})
}

// ReceiveNotice handles a removal notice on a raft connection. Restored members may be a quorum of an outdated copy, so they obey a peer
// that the restore named and that they have never met. A peer that was added later has no name until it has joined.
func (l *Links) ReceiveNotice(by uint64) {
	state := l.Lineage.State()
	peer, _ := l.Topology.Cluster().Member(by)
	if _, met := state.Peers[by]; !state.Restored || met || peer.Name == "" {
		l.ReportRemoved(by)
		return
	}
	l.Logger.Warn("this restored member obeys a removal notice from a peer that it has never met; "+
		"before you discard either, check which of the two has the newer data", zap.String("remote-peer-name", peer.Name))
	l.Leave()
}

// ReportRemoved is called when a peer claims that this member was removed. A peer that ran with --force-new-cluster claims that of
// everyone. So this member stays if a quorum still serves it and its log has no such removal.
func (l *Links) ReportRemoved(by uint64) {
	l.Stopper.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), base.ScaleTimeout(confirmTimeout, l.Config.Raft.ElectionTimeout))
		defer cancel()
		if err := l.Reads.Wait(ctx); err == nil && !l.Topology.Cluster().IsRemoved(l.ID) {
			l.Logger.Warn("ignoring a removal notice that the quorum does not confirm; the peer that sent it has left this cluster: "+
				"if that was a recovery, stop this member; otherwise stop that peer, move its data directory aside, and add it again",
				zap.String("remote-peer-id", membership.FormatID(by)))
			return
		}
		rareToldRemoved.Reach()
		l.Leave()
	})
}

// Leave hands over leadership and signals that this member was removed.
func (l *Links) Leave() {
	l.removing.Do(func() {
		close(l.leaving)
		log := l.Logger.With(zap.String("local-member-id", membership.FormatID(l.ID)), zap.String("data-dir", l.Config.DataDir))
		if l.Config.Cluster.InitialClusterState == config.ClusterStateAuto {
			log.Info("the member has been permanently removed from the cluster; it joins as a new one when the desired size includes it")
		} else {
			log.Warn("the member has been permanently removed from the cluster; to add it again, move its data directory aside, " +
				"run `quoinctl member add`, and start it with --initial-cluster-state=existing")
		}
		l.Stopper.Go(func() {
			defer close(l.removed)
			grace := time.NewTimer(removedGrace)
			defer grace.Stop()
			// Peers do not take over until a heartbeat has told them that the removal is committed.
			if !l.Stopper.Sleep(l.Config.Raft.HeartbeatInterval) {
				return
			}
			l.Leadership.HandOver(context.Background(), l.ID)
			select {
			case <-grace.C:
			case <-l.Stopper.Done():
			}
		})
	})
}
