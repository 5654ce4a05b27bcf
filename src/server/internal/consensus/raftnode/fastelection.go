package raftnode

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.uber.org/zap"
)

// fastElection starts an election as soon as the leader has exited, been removed, or been silent for an election timeout, instead of
// waiting for raft's random timer. The followers forget the leader, which lets them grant each other pre-votes, and campaign in turn.
//
// This changes only who campaigns and when, not the voting rules. A member that is wrong about the leader gets no pre-vote from
// members that still hear from the leader. It follows the leader again at the next heartbeat.
type fastElection struct {
	oldLeader uint64 // the former leader; 0 = no fast election is under way
	term      uint64 // its term
	ticks     int    // since it began
	tie       tieBreak
}

// isFor reports whether a fast election is under way that would elect the leader of term.
func (e *fastElection) isFor(term uint64) bool { return e.oldLeader != raft.None && term == e.term+1 }

// ReportGone reports that member id refuses connections, so its process has exited.
func (n *Node) ReportGone(id uint64) {
	if !n.cfg.PlainFailover {
		n.inbox.addCall(func(c *core) { c.electWithout(id) })
	}
}

// electWithout begins a fast election if this node follows the given leader.
func (c *core) electWithout(leader uint64) {
	s := c.raw.BasicStatus()
	// Without pre-vote, a mistaken member would depose a healthy leader.
	if !c.cfg.PreVote || s.RaftState != raft.StateFollower || s.Lead != leader || leader == raft.None {
		return
	}
	if err := c.raw.ForgetLeader(); err != nil {
		c.cfg.Logger.Debug("failed to make raft forget the leader", zap.Error(err))
		return
	}
	c.fastElection = fastElection{oldLeader: leader, term: s.HardState.GetTerm(), tie: tieBreak{releaseTick: c.cfg.ElectionTicks}}
}

// campaignInTurn runs at every tick. In a fast election the voters take turns in ID order, one tick each, to avoid split votes.
// The turns repeat until one wins, since the first voter's log may be behind or the others may notice the failure later. After
// one election timeout, raft's normal election takes over.
func (c *core) campaignInTurn() {
	if c.fastElection.oldLeader == raft.None {
		return
	}
	s := c.raw.Status()
	// A higher term means that somebody has won the pre-vote. Do not disturb that candidate: its voters may be waiting for an fsync.
	if s.Lead != raft.None || s.HardState.GetTerm() > c.fastElection.term || c.fastElection.ticks >= c.cfg.ElectionTicks {
		c.fastElection.oldLeader = raft.None
		return
	}
	order := slices.Sorted(maps.Keys(s.Config.Voters.IDs()))
	order = slices.DeleteFunc(order, func(id uint64) bool { return id == c.fastElection.oldLeader })
	if len(order) == 0 {
		return
	}
	turn := order[c.fastElection.ticks%len(order)]
	c.fastElection.ticks++
	c.releasePreVotes()
	if turn == c.cfg.ID {
		c.campaign()
	}
}
