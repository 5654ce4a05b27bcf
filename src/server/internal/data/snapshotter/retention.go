package snapshotter

import (
	"math"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"quoin.dev/server/internal/data/datadir"
)

// This file decides how much of its log a member keeps for peers that are behind.

// Peers is what a member knows about the positions of its peers.
type Peers struct {
	// IDs lists the other members.
	IDs func() []uint64
	// Status is raft's status. Only a leader's has the progress of the followers.
	Status func() raft.Status
	// ActiveSince returns since when a peer has been connected, or zero if it is not.
	ActiveSince func(id uint64) time.Time
	// Committed returns the commit index that a peer has last reported, if any.
	Committed func(id uint64) (index uint64, known bool)
	// FeedPositions and Silence are those of raftnode.Node.
	FeedPositions func() []uint64
	Silence       func(id uint64) time.Duration
}

// ResumePoints returns the indexes after which this leader may have to send entries again to a follower whose disk is stalled. Such a
// follower cannot install a snapshot or catch up from the WAL. Any follower that raft probes may be one, since its first receipt
// comes only with a heartbeat response.
func (p Peers) ResumePoints() []uint64 {
	points := p.FeedPositions()
	for id, progress := range p.Status().Progress {
		if progress.State == tracker.StateProbe && p.connected(id) && p.Silence(id) == 0 {
			points = append(points, progress.Next-1)
		}
	}
	return points
}

// FollowerLacks reports whether a connected follower lacks the entry at an index.
func (p Peers) FollowerLacks(index uint64) bool {
	for id, progress := range p.Status().Progress {
		if progress.Match < index && p.connected(id) {
			return true
		}
	}
	return false
}

func (p Peers) connected(id uint64) bool { return !p.ActiveSince(id).IsZero() }

// Retention bounds the WAL that is kept for peers, and the part of it that a follower is sent.
type Retention struct {
	Snapshots *Snapshotter
	Peers     Peers
	// WithholdsDatabase reports whether a follower at an index should not get this member's database, because their data is disputed.
	WithholdsDatabase func(follower, index uint64) bool
}

// MaxCatchupBytes returns the size of the log after an index from which a snapshot is the better choice for a follower.
func (r Retention) MaxCatchupBytes(follower, index uint64) int64 {
	if r.WithholdsDatabase(follower, index) {
		return math.MaxInt64 // entries keep the follower's copy independent, so that it can settle the dispute
	}
	_, isQuoin := r.Peers.Committed(follower)
	return r.Snapshots.maxCatchupBytes(index, isQuoin)
}

// WholeWAL returns what this member keeps of its WAL for a peer whose position is unknown.
func (r Retention) WholeWAL() (needed datadir.Needed) {
	needed.MaxBytes, needed.FreeBytes = r.Snapshots.walLimits()
	return needed
}

// NeededWAL returns what this member keeps of its WAL for the peer that is furthest behind.
func (r Retention) NeededWAL() datadir.Needed {
	needed := r.WholeWAL()
	needed.Index = math.MaxUint64
	followers := r.Peers.Status().Progress
	for _, id := range r.Peers.IDs() {
		// An etcd member reports nothing, and neither has a member that is down since before this one started.
		index, known := r.Peers.Committed(id)
		down := !r.Peers.connected(id)
		if p, ok := followers[id]; ok && !known {
			index = p.Match
		} else if !known && !down {
			continue
		}
		// A peer that is behind the whole WAL needs a snapshot, and then the entries that follow it. It reports its old index until it has
		// loaded that snapshot.
		if down && index > 0 && !r.Snapshots.Transferring() && r.Snapshots.WAL.Purged(index) {
			continue
		}
		needed.Index = min(needed.Index, index)
	}
	return needed
}
