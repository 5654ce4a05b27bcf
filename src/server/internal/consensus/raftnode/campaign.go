package raftnode

import (
	"math"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Raft refuses to campaign, and logs a warning, while a membership change is committed but not applied: it would count votes
// under an outdated configuration. This is common at startup, because the log is replayed from the last snapshot and a new
// cluster's log begins by adding its members. The node therefore tracks these changes and campaigns only after they are applied.

// confChangeIndexes lists, in ascending order, the log indexes of membership changes that may not be applied yet.
type confChangeIndexes []uint64

// track records the membership changes among appended entries. The entries overwrite the log from their first index on.
func (c *confChangeIndexes) track(entries []*raftpb.Entry) {
	for _, e := range entries {
		for len(*c) > 0 && (*c)[len(*c)-1] >= e.GetIndex() {
			*c = (*c)[:len(*c)-1]
		}
		if e.GetType() != raftpb.EntryNormal {
			*c = append(*c, e.GetIndex())
		}
	}
}

// pending reports whether a change at or below committed is still unapplied. It drops the applied changes.
func (c *confChangeIndexes) pending(applied, committed uint64) bool {
	c.dropThrough(applied)
	return len(*c) > 0 && (*c)[0] <= committed
}

// dropThrough drops the changes at or below index, and reports whether there were any.
func (c *confChangeIndexes) dropThrough(index uint64) (dropped bool) {
	for len(*c) > 0 && (*c)[0] <= index {
		*c, dropped = (*c)[1:], true
	}
	return dropped
}

// trackInitialLog records the membership changes in the log that the node starts with.
func (n *Node) trackInitialLog() error {
	for i := range n.cfg.Bootstrap {
		n.confChanges = append(n.confChanges, uint64(i+1))
	}
	first, err := n.cfg.Storage.FirstIndex()
	if err != nil {
		return err
	}
	last, err := n.cfg.Storage.LastIndex()
	if err != nil || last < first {
		return err
	}
	entries, err := n.cfg.Storage.Entries(first, last+1, math.MaxUint64)
	n.confChanges.track(entries)
	n.barrier.track(entries, n.raw.BasicStatus().HardState.GetCommit())
	return err
}

// confChangePending reports whether an unapplied membership change would make raft refuse to campaign.
func (n *Node) confChangePending() bool {
	s := n.raw.BasicStatus()
	return n.confChanges.pending(s.Applied, s.HardState.GetCommit())
}

// Campaign starts an election now, so that a single member need not wait for its election timeout. It does nothing if the node is
// not a voter, is a candidate already, or has a membership change to apply. The caller may retry.
func (n *Node) Campaign() {
	n.inbox.addCall(func(raw *raft.RawNode) {
		s := raw.Status()
		if _, voter := s.Config.Voters.IDs()[n.cfg.ID]; voter && s.RaftState != raft.StateCandidate {
			n.campaign()
		}
	})
}

func (n *Node) campaign() {
	if !n.confChangePending() && n.role() == Voter {
		_ = n.raw.Campaign() // fails only where it would at an election timeout
	}
}

// SkipWait shortens the first election timeout, since a starting member has already been without a leader while it was down.
func (n *Node) SkipWait() {
	n.inbox.addCall(func(raw *raft.RawNode) {
		// Leave two ticks for an existing leader's heartbeat. Raft's randomised timeout still staggers the members.
		for left := n.cfg.ElectionTicks - 2; left > 0; left-- {
			if s := raw.BasicStatus(); s.Lead != raft.None || s.RaftState != raft.StateFollower {
				return
			}
			n.tick()
		}
	})
}

// tick advances raft's clock. At startup it pauses the clock just before the first election timeout until the membership changes
// in the log are applied, which can take longer on a slow disk. The guard may pause it at any later time.
func (n *Node) tick() {
	if n.ticks++; n.ticks >= n.cfg.ElectionTicks {
		if n.pausesClock() || n.starting && n.leader.Load() == raft.None && n.confChangePending() {
			return
		}
		n.starting = false
	}
	n.raw.Tick()
}
