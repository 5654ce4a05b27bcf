package raftnode

import (
	"context"
	"math"
	"time"
)

// Synced returns the last index up to which the synced WAL equals the log in memory. It decreases if a leader overwrites entries, but
// not to below a committed entry that it had reached.
func (n *Node) Synced() uint64 {
	_, synced := n.appends.pending()
	return synced
}

// AwaitSynced returns once the WAL has synced the log up to a committed index. It returns ErrStopped if the node has stopped or the
// WAL has failed before that.
func (n *Node) AwaitSynced(index uint64) error {
	if !n.appends.await(index, 0) {
		return ErrStopped
	}
	return nil
}

// DiskLag is how far a node's WAL is behind a quorum's. It is zero if the WAL has every committed entry.
type DiskLag struct {
	// Entries are committed and not synced.
	Entries uint64
	// Age is how long the oldest of them has been waiting for the disk.
	Age time.Duration
	// Bytes is the memory of all entries that wait. Limits.UnsyncedBytes applies to it.
	Bytes int64
}

// DiskLag returns the current lag. It does not wait for the disk or the core.
func (n *Node) DiskLag(now time.Time) DiskLag {
	commit := n.Commit()
	all, synced := n.appends.pending()
	if all.first == 0 || commit <= synced {
		return DiskLag{}
	}
	return DiskLag{Entries: commit - synced, Age: max(0, now.Sub(all.since)), Bytes: all.bytes}
}

// AwaitPace returns once the WAL lacks no more than two writes, or has all that is committed now. That allowance doubles for each election
// timeout of a stall. It waits for at most one, or until ctx ends.
func (n *Node) AwaitPace(ctx context.Context) {
	for commit, begun := n.Commit(), time.Now(); n.appends.busy.Load() && time.Since(begun) < n.electionTimeout(); {
		stall := float64(n.StalledFor(time.Now())) / float64(n.electionTimeout())
		allowed := min(2*float64(max(n.lastWriteBytes.Load(), minStepBytes))*math.Exp2(stall), math.MaxInt32)
		written := n.appends.nextWrite(commit, int64(allowed))
		if written == nil {
			return
		}
		select {
		case <-written:
		case <-time.After(n.cfg.TickInterval):
		case <-ctx.Done():
			return
		}
	}
}
