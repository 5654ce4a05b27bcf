package member

import (
	"math"

	"go.uber.org/zap"

	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/snapshotter"
)

func (m *Member) wireCatchup() {
	m.catchup = &snapshotter.CatchupSender{
		Logger: m.logger.WithOptions(zap.WrapCore(twentyEachMinute)), Stopper: m.stopper, Node: m.node, Log: m.dir.Log, WAL: m.dir.WAL,
		Heartbeat: m.cfg.Raft.HeartbeatInterval, InflightBytes: m.shares.PeerBytes,
		MaxBytes: m.maxCatchupBytes, Send: m.transport.Send, SendSnapshot: m.sendUndisputed,
	}
}

func (m *Member) maxCatchupBytes(follower, index uint64) int64 {
	if m.withholdsDatabase(follower, index) {
		return math.MaxInt64 // entries keep the follower's copy independent, so that it can settle the dispute
	}
	_, isQuoin := m.fence.Committed(follower)
	return m.snapshots.MaxCatchupBytes(index, isQuoin)
}

// followerLacks is snapshotter.Snapshotter.Lacks.
func (m *Member) followerLacks(index uint64) bool {
	for id, p := range m.node.Status().Progress {
		if p.Match < index && !m.transport.ActiveSince(id).IsZero() {
			return true
		}
	}
	return false
}

// wholeWAL returns what this member keeps of its WAL for a peer whose position is unknown.
func (m *Member) wholeWAL() (needed datadir.Needed) {
	needed.MaxBytes, needed.FreeBytes = m.snapshots.WALLimits()
	return needed
}

// neededWAL returns what this member keeps of its WAL for the peer that is furthest behind.
func (m *Member) neededWAL() datadir.Needed {
	needed := m.wholeWAL()
	needed.Index = math.MaxUint64
	followers := m.node.Status().Progress
	for _, id := range m.topology.Others() {
		// An etcd member reports nothing, and neither has a member that is down since before this one started.
		index, known := m.fence.Committed(id)
		down := m.transport.ActiveSince(id).IsZero()
		if p, ok := followers[id]; ok && !known {
			index = p.Match
		} else if !known && !down {
			continue
		}
		// A peer that is behind the whole WAL needs a snapshot, and then the entries that follow it. It reports its old index until it has
		// loaded that snapshot.
		if down && index > 0 && !m.snapshots.Transferring() && m.dir.WAL.Purged(index) {
			continue
		}
		needed.Index = min(needed.Index, index)
	}
	return needed
}
