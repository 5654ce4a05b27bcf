package compare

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

// SendUndisputed sends a raft snapshot unless another voter disputes this member's keys. The copy would replace the data that can settle
// the dispute, and then decide it. The condition Disputed does not suffice: only a member that starts enters it, and not at once.
func (a *Arbiter) SendUndisputed(message *raftpb.Message) {
	a.Stopper.Go(func() {
		to, begun := message.GetTo(), time.Now()
		if !a.maySend(to) {
			if _, again := a.withheld.Swap(to, a.Store.Applied.Load()); !again {
				a.Logger.Warn("withholding a snapshot because a voting member has another hash; trying entries from the WAL",
					zap.String("remote-peer-id", membership.FormatID(to)), zap.String("next-step", DisputeAdvice(a.Config)))
			}
			a.Stopper.Sleep(max(a.Config.Raft.ElectionTimeout, time.Since(begun))) // raft would retry after one heartbeat
			a.Snapshots.Node.ReportSnapshot(to, false)
			return
		}
		a.withheld.Delete(to)
		a.Snapshots.Send(message)
	})
}

// maySend compares hashes with the connected quoin voters. An etcd member would have to read its whole database.
func (a *Arbiter) maySend(receiver uint64) bool {
	asked := slices.DeleteFunc(slices.Clone(a.Peers.Voters()), func(id uint64) bool {
		return !a.Peers.runsQuoin(id) || a.Peers.ActiveSince(id).IsZero()
	})
	if !a.Config.Features.Enabled(config.FeatureInitialCorruptCheck) || a.Health.Check(health.SendToPeer) != nil ||
		!slices.ContainsFunc(asked, func(id uint64) bool { return id != receiver }) {
		return true
	}
	_, hashTime := a.hashTimes()
	return a.checker.MaySend(a.Stopper.Context(), receiver, asked, a.Config.RequestTimeout()+hashTime)
}

// WithholdsDatabase reports whether a follower at an index cannot expect a snapshot.
func (a *Arbiter) WithholdsDatabase(follower, index uint64) bool {
	at, withheld := a.withheld.Load(follower)
	return withheld && index < at.(uint64) || a.Health.Check(health.SendToPeer) != nil
}

// DisputeAdvice says how to end a dispute that no member can settle.
func DisputeAdvice(cfg *config.Config) string {
	step, command := "stop all members and run", "quoinutl recover --data-dir "+human.ShellPath(cfg.DataDir, "")
	if cfg.WALDir != "" {
		command += " --wal-dir " + human.ShellPath(cfg.WALDir, "")
	}
	if cfg.Cluster.InitialClusterState == config.ClusterStateAuto {
		command += " --pause"
		step = "stop the other members, move their data directories aside, and run"
	}
	return fmt.Sprintf("If this lasts while all members are up, choose one member's data to keep. To keep this one's, %s `%s` here", step, command)
}
