package member

import (
	"context"
	"fmt"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/request/redirect"
	"quoin.dev/server/internal/safety/compare"
	"quoin.dev/server/internal/safety/miswired"
	"quoin.dev/server/internal/safety/standing"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

// compareInterval is the least time between two comparisons of the running hashes.
const compareInterval = 5 * time.Second

func (m *Member) wireChecks() {
	m.monitor = &health.Monitor{
		Config: m.cfg, Stopper: m.stopper, Stalls: &m.meter.Stalls, Health: m.health, Node: m.node,
		Applying: &m.applier.Applying, Committing: &m.applier.Committing, PeerKeepsUp: m.fence.PeerKeepsUp,
		FlushOverdueFor: m.store.FlushOverdueFor, OnStalled: m.quota.Wake, Read: m.reads.Wait,
	}
	m.redirects = redirect.NewMonitor(redirect.Deps{
		Config: m.cfg, Logger: m.logger, Stopper: m.stopper, Health: m.health, Node: m.node, Reads: m.reads,
		Leaderless: m.tracker.Leaderless, PeerKeepsUp: m.fence.PeerKeepsUp, Others: m.topology.Others,
	})
	m.clusterCheck = m.newClusterCheck(m.clusterID, m.topology)
	m.checker = m.newCorruptionCheck()
}

func (m *Member) newClusterCheck(clusterID uint64, view leadership.Topology) *miswired.ClusterChecker {
	return &miswired.ClusterChecker{
		ID: view.ID, ClusterID: clusterID, Config: m.cfg, Logger: m.logger,
		Topology: view, Tracker: m.tracker, Health: m.health, Peers: m.peers,
	}
}

func (m *Member) newCorruptionCheck() *compare.Checker {
	o := compare.Options{Patience: m.cfg.RequestTimeout(), FullInterval: m.cfg.Storage.CorruptCheckTime}
	if m.cfg.Features.Enabled(config.FeatureCompactHashCheck) {
		o.CompactionInterval = m.cfg.Storage.CompactHashCheckTime
	}
	if !m.cfg.Explicit("corrupt-check-time") && o.FullInterval == 0 {
		o.RunningInterval = compareInterval
	}
	return compare.New(compare.Host{
		ID:          m.id,
		Others:      m.topology.Others,
		Voters:      m.topology.Voters,
		Revision:    m.Revision,
		Hash:        m.HashKV,
		Compactions: m.store.CompactionHashes,
		Ask:         m.peerHash(false),
		RunningHash: m.store.RunningHashKV,
		AskRunning:  m.peerHash(true),
		Applied:     m.store.Applied.Load,
		State:       m.store.DigestAt,
		AskState:    m.peerState,
		ReadIndex:   m.reads.Wait,
		Leads:       m.leads,
		Leader:      m.node.Leader,
		RunsEtcd:    m.runsEtcd,
		HasKeys:     m.store.HasKeys,
		Differs:     m.suspect,
		Undecided:   m.standing.Undecided,
		Disputed:    func() bool { return m.standing.State().Status != standing.Sound },
		Alarm:       m.raiseCorrupt,
		Logger:      m.logger,
	}, o)
}

func (m *Member) runsEtcd(peer uint64) bool {
	software, known := m.transport.Software(peer)
	return known && software == ""
}

// peerHash returns a function that gets the hash at a revision from another member.
func (m *Member) peerHash(running bool) func(context.Context, uint64, int64) (mvcc.HashKV, error) {
	return func(ctx context.Context, member uint64, revision int64) (mvcc.HashKV, error) {
		return askPeer(ctx, m, member, func(ctx context.Context, url string) (mvcc.HashKV, error) {
			return m.peers.HashKV(ctx, url, m.clusterID, revision, running)
		})
	}
}

// peerState gets the state at a raft index from another member.
func (m *Member) peerState(ctx context.Context, member, index uint64) (apply.Digest, error) {
	return askPeer(ctx, m, member, func(ctx context.Context, url string) (apply.Digest, error) {
		return m.peers.State(ctx, url, m.clusterID, index)
	})
}

// askPeer calls ask with the peer URLs of a member. It returns the first success, or the errors of all.
func askPeer[T any](ctx context.Context, m *Member, member uint64, ask func(ctx context.Context, url string) (T, error)) (none T, _ error) {
	if !m.fence.Votes(member) {
		return none, fmt.Errorf("member: %x is excluded from the cluster because it is rejoining or has diverged", member)
	}
	return peerhttp.AnyURL(ctx, m.topology.PeerURLs(member), func(ctx context.Context, url string) (T, error) {
		response, err := ask(ctx, url)
		if err != nil {
			return none, err
		}
		return response, m.checkResponder(ctx, member, url)
	})
}

// checkResponder returns an error unless the process at a peer URL is part of this cluster. One that has just come up with another
// history has another hash, and must not cause an alarm that stops the healthy members.
func (m *Member) checkResponder(ctx context.Context, member uint64, url string) error {
	roster, err := m.peers.Members(ctx, url)
	if err == nil {
		_, err = m.fence.Admit(ctx, member, roster.Process)
	}
	return err
}

// stateAt returns the local state at a raft index, once that is applied.
func (m *Member) stateAt(ctx context.Context, index uint64) (apply.Digest, error) {
	if err := m.awaitApplied(ctx, index); err != nil {
		return apply.Digest{}, err
	}
	if m.abstains() {
		return apply.Digest{}, errs.ErrDiffers
	}
	return m.store.DigestAt(index)
}

// raise activates an alarm for a member, unless it is already active.
func (m *Member) raise(ctx context.Context, member uint64, alarm pb.AlarmType) error {
	active := false
	err := m.View(func(s *apply.State) error {
		active = s.Alarms.Raised(member, alarm)
		return nil
	})
	if err != nil || active {
		return err
	}
	m.logger.Warn("raising an alarm", zap.Stringer("alarm", alarm), zap.String("member-id", fmt.Sprintf("%x", member)),
		zap.Int64("quota-bytes", m.cfg.Storage.Quota()), zap.String("next-step", nextStep[alarm]))
	_, err = m.Propose(ctx, &pb.InternalRaftRequest{
		Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: member, Alarm: alarm},
	})
	return err
}

// nextStep tells the operator what to do about an alarm.
var nextStep = map[pb.AlarmType]string{
	pb.AlarmType_NOSPACE: "run `quoinctl reclaim`, delete keys, or raise --quota-backend-bytes on every member; " +
		"the alarm clears itself once there is free space",
	pb.AlarmType_CORRUPT: "stop the member, move its data directory aside and restart it, so that it copies the data from the leader. " +
		"With etcd members or --auto-rejoin=false, remove the member and add it again before the restart. Then run `quoinctl alarm disarm`",
}
