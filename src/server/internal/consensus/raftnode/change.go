package raftnode

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// A leader accepts one membership change at a time. While another is unapplied, and briefly after an election, raft replaces a
// proposed change with an empty entry. The proposer would then wait until its request times out. The node therefore holds such a
// change and retries it once the applied index has advanced.

// isConfChange reports whether a proposal changes the membership.
func (p Proposal) isConfChange() bool { return p.Type != raftpb.EntryNormal }

// proposesConfChange reports whether a message from another member proposes a membership change.
func proposesConfChange(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgProp && slices.ContainsFunc(m.GetEntries(), func(e *raftpb.Entry) bool {
		return e.GetType() != raftpb.EntryNormal
	})
}

// mustWait reports whether raft would still refuse a change.
func (c *core) mustWait(p Proposal) bool {
	return p.isConfChange() && c.refusedAt != nil && *c.refusedAt == c.raw.BasicStatus().Applied
}

// refused reports whether raft replaced a membership change with an empty entry. If so, it records the applied index.
func (c *core) refused(p Proposal, entry *raftpb.Entry) bool {
	if !p.isConfChange() || entry.GetType() != raftpb.EntryNormal {
		return false
	}
	c.refusedAt = new(c.raw.BasicStatus().Applied)
	return true
}
