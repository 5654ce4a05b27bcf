package member

import (
	"context"
	"errors"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/data/space"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/mvcc"
)

func (m *Member) newQuota() *space.Quota {
	return space.NewQuota(space.QuotaOptions{
		LimitBytes: m.cfg.Storage.Quota(), Stopper: m.stopper,
		Database: func() space.Database {
			_, b := m.store.Current()
			return b
		},
		Alarmed: func() bool { return len(m.Alarms()) > 0 },
		Stalled: m.diskStalled,
	})
}

func (m *Member) wireSpace() {
	m.space = space.New(space.Deps{
		ID: m.id, Logger: m.logger, Stopper: m.stopper, Store: m.store, Quota: m.quota,
		Leads:   m.leads,
		Serving: func() bool { return m.node.Leader() != 0 && m.health.Check(health.ServeKeys) == nil },
		Stalled: m.diskStalled,
		Others:  m.topology.Others, Ask: m.peerSpace, Compact: m.compactAt, Disarm: m.disarmNoSpace,
	}, space.Options{
		AutoDefrag: m.cfg.Storage.AutoDefrag, DropHistory: m.cfg.Compaction.Mode == config.CompactionModeQuota,
		Timeout: m.cfg.RequestTimeout(),
	})
}

func (m *Member) diskStalled() bool { return m.health.Reason(health.DiskStalled) != nil }

func (m *Member) leads() bool { return m.node.Leader() == m.id }

// peerSpace gets the report of another member. Unlike askPeer it includes members that are rejoining, which have a disk too.
func (m *Member) peerSpace(ctx context.Context, member uint64) (peerhttp.SpaceReport, error) {
	return peerhttp.AnyURL(ctx, m.topology.PeerURLs(member), func(ctx context.Context, url string) (peerhttp.SpaceReport, error) {
		return m.peers.Space(ctx, url, m.clusterID)
	})
}

// compactAt compacts at a revision, unless a client or another member has compacted further.
func (m *Member) compactAt(ctx context.Context, revision int64) error {
	_, err := m.Propose(ctx, &pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: revision}})
	if errors.Is(err, mvcc.ErrCompacted) {
		return nil
	}
	return err
}

// disarmNoSpace clears the NOSPACE alarm of a member, and reports whether it was raised.
func (m *Member) disarmNoSpace(ctx context.Context, member uint64) (bool, error) {
	r := &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: member, Alarm: pb.AlarmType_NOSPACE}
	response, err := proposal.Response[pb.AlarmResponse](m.Propose(ctx, &pb.InternalRaftRequest{Alarm: r}))
	return len(response.GetAlarms()) > 0, err
}

// runCompactor implements --auto-compaction-retention.
func (m *Member) runCompactor() {
	ctx := m.stopper.Context()
	s := space.CompactedStore{Leads: m.leads, Revision: m.Revision, Compact: m.compactAt, Logger: m.logger}
	switch c := m.cfg.Compaction; {
	case c.Period > 0:
		s.Saved, _ = layout.RevisionAges.Read(m.dir.FS, m.cfg.MemberDir())
		s.Save = func(data []byte) error { return layout.RevisionAges.Write(m.dir.FS, m.cfg.MemberDir(), data) }
		space.CompactPeriodically(ctx, s, c.Period)
	case c.Revisions > 0:
		space.CompactRevisions(ctx, s, c.Revisions)
	}
}
