package member

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"quoin.dev/api/version"

	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/state/membership"
)

// ID identifies this member.
func (m *Member) ID() uint64 { return m.id }

// ClusterID identifies the cluster.
func (m *Member) ClusterID() uint64 { return m.clusterID }

// Members lists the members of the cluster by id.
func (m *Member) Members() []membership.Member { return m.topology.Members() }

// IsLearner reports whether this member has no vote.
func (m *Member) IsLearner() bool { return m.store.Cluster().IsLearner(m.id) }

// stalled implements leadership.Topology.Stalled.
func (m *Member) stalled(id uint64) bool {
	if id == m.id {
		return m.health.Stalled()
	}
	return !m.transport.ActiveSince(id).IsZero() && m.fence.PeerStalled(id)
}

// QuorumStalled reports whether every quorum that this member is connected to includes a stalled disk. Reads then succeed, and
// writes do not.
func (m *Member) QuorumStalled() bool { return m.topology.QuorumStalled() }

// AddMember adds a voter or a learner that has not started yet, and returns it and all members. Errors: errs.ErrNotEnoughStarted,
// reconfig.ErrUnhealthy, and those of package membership and of Propose.
func (m *Member) AddMember(ctx context.Context, peerURLs []string, learner bool) (membership.Member, []membership.Member, error) {
	return m.reconfig.Add(ctx, peerURLs, learner)
}

// RemoveMember removes a member permanently and returns the remaining ones. The errors are those of AddMember.
func (m *Member) RemoveMember(ctx context.Context, id uint64) ([]membership.Member, error) {
	return m.reconfig.Remove(ctx, id)
}

// UpdateMember changes the peer URLs of a member and returns all members. Errors: those of package membership and of Propose.
func (m *Member) UpdateMember(ctx context.Context, id uint64, peerURLs []string) ([]membership.Member, error) {
	return m.reconfig.Update(ctx, id, peerURLs)
}

// MoveLeader transfers leadership to another voter and waits until it leads. Errors: errs.ErrNotLeader, leadership.ErrBadTransferee,
// leadership.ErrTransferTimeout.
func (m *Member) MoveLeader(ctx context.Context, target uint64) error {
	return m.leadership.Move(ctx, target)
}

// RequestMoveLeader is like MoveLeader, but also works on a follower.
func (m *Member) RequestMoveLeader(ctx context.Context, target uint64) error {
	return m.leadership.RequestMove(ctx, target)
}

// NextElection returns a channel that is closed when a leader next becomes known.
func (m *Member) NextElection() <-chan struct{} { return m.tracker.NextElection() }

// Leaderless returns since when no leader has been known, and a channel that is closed when one is. since is zero if one is known.
func (m *Member) Leaderless() (since time.Time, ended <-chan struct{}) { return m.tracker.Leaderless() }

// HasLeader reports whether a leader is known, or was lost less than an election timeout ago.
func (m *Member) HasLeader() bool { return m.tracker.HasLeader() }

// ElectionTimeout is how long a follower waits for its leader before it campaigns.
func (m *Member) ElectionTimeout() time.Duration { return m.cfg.Raft.ElectionTimeout }

// RequestTimeout is how long the member works on a request that needs a quorum.
func (m *Member) RequestTimeout() time.Duration { return m.cfg.RequestTimeout() }

// Versions is the body of GET /version: the Server, Cluster and Storage versions.
type Versions = peerhttp.Versions

// Versions returns this member's versions. The cluster version is "not_decided" until the leader has set it.
func (m *Member) Versions() Versions {
	return Versions{Server: version.API, Cluster: cmp.Or(m.store.Cluster().Version(), "not_decided"), Storage: m.store.StorageVersion()}
}

// ServeVersion serves GET /version.
func (m *Member) ServeVersion(w http.ResponseWriter, r *http.Request) {
	(&peerhttp.Server{Versions: m.Versions}).ServeVersion(w, r)
}

// ValidateDowngrade checks whether a downgrade could start now, and returns the cluster version, such as "3.7". Errors:
// clusterversion.ErrDowngradeFormat, clusterversion.ErrDowngradeTarget, clusterversion.ErrDowngradeRuns, clusterversion.ErrNoClusterVersion, and those of ReadIndex.
func (m *Member) ValidateDowngrade(ctx context.Context, target string) (cluster string, err error) {
	return m.versions.ValidateDowngrade(ctx, target)
}

// EnableDowngrade validates a downgrade and writes it to the log. Members may be replaced once the cluster version is the target.
func (m *Member) EnableDowngrade(ctx context.Context, target string) (cluster string, err error) {
	return m.versions.EnableDowngrade(ctx, target)
}

// CancelDowngrade ends a downgrade, if there is one. Errors: clusterversion.ErrNoClusterVersion, and those of ReadIndex and Propose.
func (m *Member) CancelDowngrade(ctx context.Context) (cluster string, err error) {
	return m.versions.CancelDowngrade(ctx)
}
