package raftnode

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// tieBreak keeps two voters whose turns in a fast election overlap from splitting the vote, which would cost a whole election timeout.
// A voter that has received a pre-vote request from a higher-ranked rival holds the pre-votes that it is granted. Meanwhile it does not
// become a candidate, and can still vote for the rival. To raft, these are delayed messages, or lost ones if the election ends first.
//
// A rival that needs this member's pre-vote, as with two survivors of three, always asks in time. Other rivals usually do.
type tieBreak struct {
	own, rival  rank              // of this member's latest request, and of the best one that it has received
	grantedBy   []uint64          // the voters that have granted this member a pre-vote
	held        []*raftpb.Message // at most one per voter and turn
	releaseTick int               // the tick of the fast election from which nothing is held; at the latest, its last one
}

// rank orders pre-candidates by their logs, as raft does, and then prefers the lower ID.
type rank struct{ logTerm, index, id uint64 }

func rankOf(request *raftpb.Message) rank {
	return rank{request.GetLogTerm(), request.GetIndex(), request.GetFrom()}
}

func (r rank) above(other rank) bool {
	return cmp.Or(cmp.Compare(r.logTerm, other.logTerm), cmp.Compare(r.index, other.index), cmp.Compare(other.id, r.id)) > 0
}

// notePreVote records m if it is a pre-vote request of the fast election, whether sent or received.
func (c *core) notePreVote(m *raftpb.Message) {
	e := &c.fastElection
	if m.GetType() != raftpb.MsgPreVote || !e.isFor(m.GetTerm()) {
		return
	}
	if r := rankOf(m); r.id == c.cfg.ID {
		e.tie.own = r
	} else if r.above(e.tie.rival) {
		e.tie.rival = r
	}
}

// holdPreVote holds m if it grants a pre-vote to this member while a rival ranks higher, and reports whether it did. The rival may be
// unable to win, for example behind a one-way partition, so this member waits for at most about a third of the election timeout.
func (c *core) holdPreVote(m *raftpb.Message) bool {
	e := &c.fastElection
	if m.GetType() != raftpb.MsgPreVoteResp || m.GetReject() || !e.isFor(m.GetTerm()) {
		return false
	}
	if !slices.Contains(e.tie.grantedBy, m.GetFrom()) {
		e.tie.grantedBy = append(e.tie.grantedBy, m.GetFrom())
	}
	if !e.tie.rival.above(e.tie.own) || e.ticks >= e.tie.releaseTick {
		return false
	}
	// The wait starts when this member could win. Until then the rival may be waiting too, for example for the same slow disk.
	if len(e.tie.grantedBy) > len(c.raw.Status().Config.Voters.IDs())/2 {
		e.tie.releaseTick = min(e.tie.releaseTick, e.ticks+1+c.cfg.ElectionTicks/3)
	}
	e.tie.held = append(e.tie.held, m)
	return true
}

// releasePreVotes runs at every tick of a fast election, and passes the held messages to raft when the wait is over.
func (c *core) releasePreVotes() {
	if e := &c.fastElection; e.ticks == e.tie.releaseTick {
		c.inbox.addMessages(e.tie.held...)
	}
}
