package member

import (
	"math"

	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/snapshotter"
	"quoin.dev/server/internal/safety/fence"
)

// retention tells how much of its log a member keeps for peers that are behind.
type retention struct {
	dir       *datadir.Dir
	fence     *fence.Fence
	consensus consensusLayer
	snapshots *snapshotter.Snapshotter
}

// maxCatchupBytes returns the size of the log after an index from which a snapshot is the better choice for a follower.
func (r retention) maxCatchupBytes(follower, index uint64) int64 {
	_, isQuoin := r.fence.Committed(follower)
	return r.snapshots.MaxCatchupBytes(index, isQuoin)
}

// followerLacks is snapshotter.Snapshotter.Lacks.
func (c consensusLayer) followerLacks(index uint64) bool {
	for id, p := range c.Node.Status().Progress {
		if p.Match < index && !c.transport.ActiveSince(id).IsZero() {
			return true
		}
	}
	return false
}

// wholeWAL returns what this member keeps of its WAL for a peer whose position is unknown.
func (r retention) wholeWAL() (needed datadir.Needed) {
	needed.MaxBytes, needed.FreeBytes = r.snapshots.WALLimits()
	return needed
}

// neededWAL returns what this member keeps of its WAL for the peer that is furthest behind.
func (r retention) neededWAL() datadir.Needed {
	needed := r.wholeWAL()
	needed.Index = math.MaxUint64
	followers := r.consensus.Node.Status().Progress
	for _, id := range r.consensus.Topology.Others() {
		// An etcd member reports nothing, and neither has a member that is down since before this one started.
		index, known := r.fence.Committed(id)
		down := r.consensus.transport.ActiveSince(id).IsZero()
		if p, ok := followers[id]; ok && !known {
			index = p.Match
		} else if !known && !down {
			continue
		}
		// A peer that is behind the whole WAL needs a snapshot, and then the entries that follow it. It reports its old index until it has
		// loaded that snapshot.
		if down && index > 0 && !r.snapshots.Transferring() && r.dir.WAL.Purged(index) {
			continue
		}
		needed.Index = min(needed.Index, index)
	}
	return needed
}
