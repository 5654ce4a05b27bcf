package member

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/pkg/human"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/storage/state/membership"
)

// sendUndisputed sends a raft snapshot unless another voter disputes this member's keys. The copy would replace the data that can settle
// the dispute, and then decide it. The condition Disputed does not suffice: only a member that starts enters it, and not at once.
func (m *Member) sendUndisputed(message *raftpb.Message) {
	m.stopper.Go(func() {
		to, begun := message.GetTo(), time.Now()
		if !m.maySend(to) {
			if _, again := m.withheld.Swap(to, m.store.Applied.Load()); !again {
				m.logger.Warn("withholding a snapshot because a voting member has another hash; trying entries from the WAL",
					zap.String("remote-peer-id", membership.FormatID(to)), zap.String("next-step", m.disputeAdvice()))
			}
			m.stopper.Sleep(max(m.cfg.Raft.ElectionTimeout, time.Since(begun))) // raft would retry after one heartbeat
			m.snapshots.Node.ReportSnapshot(to, false)
			return
		}
		m.withheld.Delete(to)
		m.snapshots.Send(message)
	})
}

// maySend compares hashes with the connected quoin voters. An etcd member would have to read its whole database.
func (m *Member) maySend(receiver uint64) bool {
	asked := slices.DeleteFunc(slices.Clone(m.topology.Voters()), func(id uint64) bool {
		_, isQuoin := m.fence.Committed(id)
		return !isQuoin || m.activeSince(id).IsZero()
	})
	if !m.cfg.Features.Enabled(config.FeatureInitialCorruptCheck) || m.health.Check(health.SendToPeer) != nil ||
		!slices.ContainsFunc(asked, func(id uint64) bool { return id != receiver }) {
		return true
	}
	_, hashTime := m.hashTimes()
	return m.checker.MaySend(m.stopper.Context(), receiver, asked, m.cfg.RequestTimeout()+hashTime)
}

// withholdsDatabase reports whether a follower at an index cannot expect a snapshot.
func (m *Member) withholdsDatabase(follower, index uint64) bool {
	at, withheld := m.withheld.Load(follower)
	return withheld && index < at.(uint64) || m.health.Check(health.SendToPeer) != nil
}

// disputeAdvice says how to end a dispute that no member can settle.
func (m *Member) disputeAdvice() string {
	step, command := "stop all members and run", "quoinutl recover --data-dir "+human.ShellPath(m.cfg.DataDir, "")
	if m.cfg.WALDir != "" {
		command += " --wal-dir " + human.ShellPath(m.cfg.WALDir, "")
	}
	if m.cfg.Cluster.InitialClusterState == config.ClusterStateAuto {
		command += " --pause"
		step = "stop the other members, move their data directories aside, and run"
	}
	return fmt.Sprintf("If this lasts while all members are up, choose one member's data to keep. To keep this one's, %s `%s` here", step, command)
}
