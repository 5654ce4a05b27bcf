package raftnode

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// ownVote makes a candidate count the votes of others only after its own, which arrives when its term is synced. Raft would let it
// win without that vote. It could then send entries, crash, and win the same term again with other entries.
//
// Pre-votes wait too, so that a member whose disk is stalled does not start an election that it cannot finish.
type ownVote struct {
	voteTerm, preVoteTerm uint64            // of the last own votes
	held                  []*raftpb.Message // at most one of each type from each voter
}

// noteCampaign must see each outgoing message. Every round of pre-votes waits again, although they all have the same term.
func (v *ownVote) noteCampaign(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgPreVote {
		v.preVoteTerm = 0
	}
}

// holdUntilOwnVote holds m if it is a vote that has overtaken this node's own, and reports whether it did.
func (c *core) holdUntilOwnVote(m *raftpb.Message) bool {
	v := &c.ownVote
	var term *uint64
	switch m.GetType() {
	case raftpb.MsgVoteResp:
		term = &v.voteTerm
	case raftpb.MsgPreVoteResp:
		term = &v.preVoteTerm
	default:
		return false
	}
	if m.GetFrom() == c.cfg.ID {
		*term = m.GetTerm()
		c.inbox.addMessages(v.held...)
		v.held = nil
		return false
	}
	if m.GetReject() || m.GetTerm() <= *term {
		return false
	}
	v.held = slices.DeleteFunc(v.held, func(h *raftpb.Message) bool { return h.GetFrom() == m.GetFrom() && h.GetType() == m.GetType() })
	v.held = append(v.held, m)
	return true
}
