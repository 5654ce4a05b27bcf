package fence

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/lineage"
)

// Role implements raftnode.Guard.
func (f *Fence) Role() raftnode.Role {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.role()
}

func (f *Fence) role() raftnode.Role {
	switch {
	case !f.may(health.Vote) && (f.state.Conflict != "" || f.state.Rejoining && !f.restored()):
		return raftnode.Fenced
	case !f.may(health.Vote), f.Health.Check(health.Vote) != nil, !f.settled:
		return raftnode.Follower
	}
	return raftnode.Voter
}

// restored reports whether a rejoining member's log has everything that it has ever acknowledged.
func (f *Fence) restored() bool {
	return f.restoring && f.state.History.Commit >= f.rejoin.Index && f.term >= f.rejoin.Term
}

// Allows implements raftnode.Guard.
func (f *Fence) Allows(m *raftpb.Message) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	role := f.role()
	if role == raftnode.Fenced {
		return f.allowsFenced(m)
	}
	// Once the log has reached the floor, raft rejects shorter ones itself, and has to learn their terms.
	candidate := lineage.Position{Term: m.GetLogTerm(), Index: m.GetIndex()}
	votes := role == raftnode.Voter && !(f.state.Resuming() && candidate.Before(f.state.Directory.Resumed.Floor))
	campaigns := role == raftnode.Voter && f.may(health.Lead)
	// Raft responds to an earlier term with its own. It does not know the terms that this member has forgotten.
	stale, current := m.GetTerm() < f.term, m.GetTerm() >= f.state.VotedUpTo
	switch m.GetType() {
	case raftpb.MsgPreVote:
		return votes
	case raftpb.MsgVote:
		// A candidate that is behind takes over no evidence. Raft rejects it anyway, but without pre-vote has to learn its term.
		return votes && m.GetTerm() > f.state.VotedUpTo && (f.knowsReplaced(m.GetFrom()) || candidate.Before(f.state.History.End()))
	case raftpb.MsgVoteResp:
		return campaigns && m.GetTerm() > max(f.voidUpTo, f.state.VotedUpTo)
	case raftpb.MsgPreVoteResp, raftpb.MsgTimeoutNow:
		return campaigns
	case raftpb.MsgHeartbeat:
		return stale || current && f.checkHeartbeat(m)
	case raftpb.MsgApp, raftpb.MsgSnap:
		return stale || current && f.checkEntries(m)
	}
	return true
}

// allowsFenced lets through only what a rejoining member needs from the leader.
func (f *Fence) allowsFenced(m *raftpb.Message) bool {
	if f.rejoin == nil || f.state.Conflict != "" || m.GetFrom() != f.rejoin.Leader {
		return false
	}
	switch m.GetType() {
	case raftpb.MsgHeartbeat:
		return m.GetTerm() < f.term // raft responds with its term, and the next leader can send a snapshot that it accepts
	case raftpb.MsgSnap:
		wanted := m.GetTerm() >= max(f.term, f.rejoin.Term) && m.GetSnapshot().GetMetadata().GetIndex() >= f.rejoin.Index
		if wanted && f.checkEntries(m) {
			f.restoring = true
			signal(f.wake)
			return true
		}
	}
	return false
}

// knowsReplaced reports whether a candidate knows of every replaced incarnation that this member knows of. Otherwise it could add
// this vote to one that a member gave and has since forgotten.
func (f *Fence) knowsReplaced(candidate uint64) bool {
	p := f.peers[candidate]
	return f.replaced == 0 || p == nil || p.report == nil || p.report.Seen.Process == f.process && p.report.Seen.Replaced >= f.replaced
}

// checkHeartbeat fences this member if the leader relies on entries that are not here. A heartbeat's commit index never exceeds what
// its receiver has acknowledged in that term (etcd#21178, etcd#10817: raft itself would panic).
func (f *Fence) checkHeartbeat(m *raftpb.Message) bool {
	if m.GetCommit() <= f.state.History.Last() && (m.GetCommit() == 0 || m.GetTerm() == f.term) {
		return true
	}
	f.lose(fmt.Errorf("%w: it acknowledged raft index %d in term %d to the leader, but its raft log ends at index %d in term %d",
		lineage.ErrRolledBack, m.GetCommit(), m.GetTerm(), f.state.History.Last(), f.term))
	return false
}

// checkEntries fences this member if the leader lacks an entry that is committed here. Raft would overwrite it, or acknowledge the
// leader's entries in its place. Reports usually reveal this first, but etcd sends none.
func (f *Fence) checkEntries(m *raftpb.Message) bool {
	h := &f.state.History
	term, index := m.GetLogTerm(), m.GetIndex()
	if m.GetType() == raftpb.MsgSnap {
		term, index = m.GetSnapshot().GetMetadata().GetTerm(), m.GetSnapshot().GetMetadata().GetIndex()
		f.snapshotFrom = m.GetFrom()
	}
	for rest := m.GetEntries(); !h.Contradicts(term, index); rest = rest[1:] {
		if len(rest) == 0 || index >= h.Commit {
			return true
		}
		term, index = rest[0].GetTerm(), rest[0].GetIndex()
	}
	f.contradict(fmt.Sprintf("the leader (member %x) has an entry with term %d at raft index %d, "+
		"which conflicts with this member's committed entries",
		m.GetFrom(), term, index), false)
	return false
}

// Appending implements raftnode.Guard.
func (f *Fence) Appending(m *raftpb.Message) {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := &f.state.History
	elected := h.Elected()
	if f.state.Resuming() {
		signal(f.wake)
	}
	if s := m.GetSnapshot(); s != nil {
		if f.state.Blank() {
			h.Origin = lineage.Origin{} // it is the sender's now
		}
		h.Restore(s.GetMetadata().GetTerm(), s.GetMetadata().GetIndex())
		if sender := f.peers[f.snapshotFrom]; sender != nil && sender.report != nil {
			h.Learn(sender.report.History)
			signal(sender.poke) // that report may be older than the snapshot
		}
	}
	h.Append(m.GetEntries())
	h.Commit = max(h.Commit, m.GetCommit())
	if m.GetTerm() > f.term {
		f.term = m.GetTerm()
		f.pokeAll() // so that peers soon know of the vote
	}
	if !elected && h.Elected() {
		f.firstElected = h.FirstElected()
		close(f.elected)
	}
}
