package restore

import (
	"errors"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/membership"
)

// writeDB converts the source's database into that of an initial member of the new cluster.
func (m *Member) writeDB(name string, source Source) (err error) {
	b, revision, err := source(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	m.Logger.Info("Trimming membership information from the backend...")
	v := b.View()
	err = errors.Join(schema.ClearMembership(v, b), m.clearAlarms(v, b), clearCheckpoints(v, b))
	v.Close()
	if err != nil {
		return err
	}
	if m.BumpRevision > 0 {
		if err := m.bump(b, revision); err != nil {
			return err
		}
	}
	for _, peer := range m.initialMembers {
		schema.PutMember(b, peer)
		m.Logger.Info("added member", zap.String("cluster-id", membership.FormatID(m.cluster)), zap.String("local-member-id", "0"),
			zap.String("added-peer-id", membership.FormatID(peer.ID)), zap.Strings("added-peer-peer-urls", peer.PeerURLs),
			zap.Bool("added-peer-is-learner", peer.IsLearner))
	}
	b.CommitNewLog(backend.Applied{Index: uint64(len(m.initialMembers)), Term: membership.BootstrapTerm, ConfState: m.confState()})
	return b.Flush()
}

// clearAlarms deletes the alarms of the original cluster. A database that is still full raises its alarm again.
func (m *Member) clearAlarms(v schema.Reader, b *backend.Backend) error {
	alarms, err := schema.Alarms(v)
	for _, a := range alarms {
		schema.DeleteAlarm(b, a)
		m.Logger.Info("cleared an alarm that was stored in the snapshot",
			zap.Stringer("alarm", a.GetAlarm()), zap.String("member-id", membership.FormatID(a.GetMemberID())))
	}
	return err
}

func (m *Member) bump(b *backend.Backend, latest int64) error {
	next, err := m.bumpedRevision(latest)
	if err != nil {
		return err
	}
	m.Logger.Info("bumping latest revision", zap.Int64("latest-revision", latest), zap.Uint64("bump-amount", m.BumpRevision),
		zap.Int64("new-latest-revision", next))
	m.Logger.Info("marking revision compacted", zap.Int64("revision", next))
	Bump(b, next)
	return nil
}

func (m *Member) confState() *raftpb.ConfState {
	return &raftpb.ConfState{Voters: membership.IDs(m.initialMembers)}
}
