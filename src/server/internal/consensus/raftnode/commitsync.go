package raftnode

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// A commit index is usually not synced, because a quorum can establish it again. That does not hold for a membership change: a member
// that forgets its commit needs a quorum of the old voters, and a removed one has exited by then. Two rules prevent that outage:
//
//  1. A member syncs the commit of a change before it applies the change or announces the commit.
//  2. A leader does not count toward the quorum that commits its own removal (raft thesis, section 4.2.2), since it cannot tell when
//     its followers have synced the commit. Either they are a quorum of the old voters without it, or one of them takes over.

// commitBarrier implements rule 1.
type commitBarrier struct {
	id          uint64 // of this node
	uncommitted confChangeIndexes
	removal     uint64 // the index of the last entry in the log that removes this node, or 0
	// synced is closed when the last commit of a change is durable. It is nil once the core has seen that.
	synced chan struct{}
	// withheld waits for synced. It is bounded, because a leader that sends no heartbeats steps down.
	withheld []*raftpb.Message
}

// track records appended entries and the commit index, which may be 0 if it is unchanged. It reports whether that commits a change.
func (b *commitBarrier) track(entries []*raftpb.Entry, commit uint64) bool {
	for _, e := range entries {
		if removes(e, b.id) {
			b.removal = e.GetIndex()
		} else if e.GetIndex() <= b.removal {
			b.removal = 0
		}
	}
	b.uncommitted.track(entries)
	return b.uncommitted.dropThrough(commit)
}

// appending takes each MsgStorageAppend. If m commits a change, it returns a channel for the appender to close, and otherwise nil.
func (b *commitBarrier) appending(m *raftpb.Message) chan struct{} {
	if !b.track(m.GetEntries(), m.GetCommit()) {
		return nil
	}
	b.synced = make(chan struct{})
	return b.synced
}

// filter returns the messages that may be sent now, and withholds those that carry a commit index. Sending them with an older index
// would not do: a follower could get a longer log than any member that knows of the commit, and would then vote for none of them.
func (b *commitBarrier) filter(messages []*raftpb.Message) []*raftpb.Message {
	if b.synced == nil {
		return messages
	}
	return slices.DeleteFunc(messages, func(m *raftpb.Message) bool {
		if t := m.GetType(); t != raftpb.MsgApp && t != raftpb.MsgHeartbeat {
			return false
		}
		b.withheld = append(b.withheld, m)
		return true
	})
}

// release returns the withheld messages. synced must be closed.
func (b *commitBarrier) release() []*raftpb.Message {
	messages := b.withheld
	b.synced, b.withheld = nil, nil
	return messages
}

// abstainFromOwnRemoval implements rule 2. If m is a leader's acknowledgement to itself, it ends m before the leader's removal.
func (c *core) abstainFromOwnRemoval(m *raftpb.Message) {
	if m.GetType() != raftpb.MsgAppResp || m.GetFrom() != c.cfg.ID {
		return
	}
	if index, ok := c.ownRemoval(); ok {
		m.Index = new(min(m.GetIndex(), index-1))
	}
}

// transferIfLeaving transfers leadership while the leader's own removal is uncommitted.
func (c *core) transferIfLeaving() {
	if _, ok := c.ownRemoval(); !ok || c.leader.Load() != c.cfg.ID {
		return
	}
	if target := c.successor(c.followers()); target != raft.None {
		c.raw.TransferLeader(target)
	}
}

// ownRemoval returns the index of an uncommitted entry that removes this node. The removal of a sole voter does not count: it must be
// committed for the state machine to reject it.
func (c *core) ownRemoval() (index uint64, ok bool) {
	index = c.barrier.removal
	return index, slices.Contains(c.barrier.uncommitted, index) && c.followers().count > 0
}

// removes reports whether e removes a member.
func removes(e *raftpb.Entry, id uint64) bool {
	if e.GetType() != raftpb.EntryConfChange {
		return false
	}
	var change raftpb.ConfChange
	return proto.Unmarshal(e.GetData(), &change) == nil && change.GetType() == raftpb.ConfChangeRemoveNode && change.GetNodeId() == id
}
