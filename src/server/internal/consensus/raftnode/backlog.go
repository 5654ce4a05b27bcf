package raftnode

import (
	"context"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
)

// backlog counts the entries that a node has received or appended, and not applied. Raft does not bound them on a follower, which
// acknowledges an entry once it is on disk, however far its state machine is behind.
type backlog struct {
	arrivedBytes atomic.Int64  // of MsgApps in the inbox
	loggedBytes  atomic.Int64  // the sum of appends
	appends      []loggedRange // core only; ascending
	progress     chan struct{} // capacity 1: a token means that the core has worked
}

// loggedRange is the entries of one append.
type loggedRange struct {
	last  uint64
	bytes int64
}

// append counts entries that raft has added to its log, in place of any at the same indexes.
func (b *backlog) append(entries []*raftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	r := loggedRange{last: entries[len(entries)-1].GetIndex(), bytes: dataBytes(entries)}
	for n := len(b.appends); n > 0 && b.appends[n-1].last >= entries[0].GetIndex(); n-- {
		b.loggedBytes.Add(-b.appends[n-1].bytes)
		b.appends = b.appends[:n-1]
	}
	b.appends = append(b.appends, r)
	b.loggedBytes.Add(r.bytes)
}

// advance forgets the entries up to applied, and wakes AwaitCapacity.
func (b *backlog) advance(applied uint64) {
	for len(b.appends) > 0 && b.appends[0].last <= applied {
		b.loggedBytes.Add(-b.appends[0].bytes)
		b.appends = b.appends[1:]
	}
	select {
	case b.progress <- struct{}{}:
	default:
	}
}

// BacklogBytes returns the size of the entries that this node has received or appended, and not applied.
func (n *Node) BacklogBytes() int64 {
	return n.backlog.arrivedBytes.Load() + n.backlog.loggedBytes.Load()
}

// congested reports whether the backlog exceeds limitBytes, and this node can reduce it on its own. Entries that only wait to be
// committed must not keep others out: a new leader commits them by appending one more.
func (n *Node) congested(limitBytes int64) bool {
	return n.BacklogBytes() > limitBytes && (n.backlog.arrivedBytes.Load() > 0 || n.appends.busy.Load() || n.Commit() > n.Applied())
}

// AwaitCapacity waits while the backlog exceeds Limits.BacklogBytes, for at most an election timeout. A transport calls it before it
// reads further appends, which slows the leader down without losing any. At twice the limit, Step drops them.
func (n *Node) AwaitCapacity(ctx context.Context) {
	if !n.congested(n.cfg.Limits.BacklogBytes) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, n.electionTimeout())
	defer cancel()
	for n.congested(n.cfg.Limits.BacklogBytes) {
		select {
		case <-n.backlog.progress:
		case <-ctx.Done():
			return
		}
	}
}
