package raftnode

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// The leader's commit index is a valid read index if the leader has committed an entry of its term, and if no later term had a leader
// when the read began (raft thesis, section 6.4). Raft proves the latter with a round of heartbeats: a quorum was still in the term.
//
// With two or three voters, the leader and the voter that asks are a quorum themselves. The leader is in its term when it responds,
// and the other voter ignores the response if it is in a later term by then. So the leader responds at once, which takes two messages
// instead of six, and one round trip instead of two. An etcd follower makes the same check.

// maxHeldReads bounds the read index requests that wait for a sole voter's first commit. Their senders retry.
const maxHeldReads = 64

// stepReads passes read index requests to raft, unless this node is a sole voter that has not committed in its term yet. Raft
// postpones them only if there are several voters. A sole voter would respond with the commit index that it loaded from disk, which
// is not synced and may be behind acknowledged writes.
func (c *core) stepReads() {
	if len(c.reads) == 0 {
		return
	}
	c.publishStatus() // the election or the commit may have been in this very batch
	if c.awaitingTermCommit && len(c.partners) == 0 {
		c.reads = c.reads[max(0, len(c.reads)-maxHeldReads):]
		return
	}
	for _, m := range c.reads {
		if c.awaitingTermCommit || !slices.Contains(c.partners, m.GetFrom()) {
			_ = c.raw.Step(m) // without a leader it is dropped, and retried by its sender
			continue
		}
		c.cfg.Send([]*raftpb.Message{{
			Type: raftpb.MsgReadIndexResp.Enum(), From: new(c.cfg.ID), To: m.From,
			Term: new(c.term.Load()), Index: new(c.commit.Load()), Entries: m.GetEntries(),
		}})
	}
	clear(c.reads)
	c.reads = c.reads[:0]
}

// updateQuorum records whether this node is the leader and a quorum alone, or together with any one other voter. That takes effect
// only once it has committed an entry of its own term, since its commit index may be stale until then.
func (c *core) updateQuorum() {
	s := c.raw.Status()
	voters := s.Config.Voters[0]
	_, voter := voters[c.cfg.ID]
	small := s.RaftState == raft.StateLeader && voter && len(voters) <= 3 && len(s.Config.Voters[1]) == 0
	c.partners, c.awaitingTermCommit = nil, false
	if small {
		c.partners = slices.DeleteFunc(voters.Slice(), func(id uint64) bool { return id == c.cfg.ID })
		term, err := c.cfg.Storage.Term(s.HardState.GetCommit())
		c.awaitingTermCommit = err != nil || term != s.HardState.GetTerm()
	}
	c.soleVoter.Store(small && len(c.partners) == 0 && !c.awaitingTermCommit)
}
