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
	loggedBytes  atomic.Int64  // of the core's unappliedAppends
	progress     chan struct{} // capacity 1: a token means that the core has worked
}

// loggedRange is the entries of one append.
type loggedRange struct {
	last  uint64
	bytes int64
}

// unappliedAppends lists the appends that are not applied, in ascending order.
type unappliedAppends []loggedRange

// append records entries that raft has added to its log, in place of any at the same indexes. It returns the change in size.
func (u *unappliedAppends) append(entries []*raftpb.Entry) (bytes int64) {
	if len(entries) == 0 {
		return 0
	}
	for n := len(*u); n > 0 && (*u)[n-1].last >= entries[0].GetIndex(); n-- {
		bytes -= (*u)[n-1].bytes
		*u = (*u)[:n-1]
	}
	r := loggedRange{last: entries[len(entries)-1].GetIndex(), bytes: dataBytes(entries)}
	*u = append(*u, r)
	return bytes + r.bytes
}

// dropThrough forgets the appends up to applied, and returns their size.
func (u *unappliedAppends) dropThrough(applied uint64) (bytes int64) {
	for len(*u) > 0 && (*u)[0].last <= applied {
		bytes += (*u)[0].bytes
		*u = (*u)[1:]
	}
	return bytes
}

// release subtracts what the core has handled and what has been applied, and wakes AwaitCapacity.
func (b *backlog) release(arrivedBytes, loggedBytes int64) {
	b.arrivedBytes.Add(-arrivedBytes)
	b.loggedBytes.Add(-loggedBytes)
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
