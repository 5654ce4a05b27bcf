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
func (c *core) trackInitialLog() error {
	for i := range c.cfg.Bootstrap {
		c.confChanges = append(c.confChanges, uint64(i+1))
	}
	first, err := c.cfg.Storage.FirstIndex()
	if err != nil {
		return err
	}
	last, err := c.cfg.Storage.LastIndex()
	if err != nil || last < first {
		return err
	}
	entries, err := c.cfg.Storage.Entries(first, last+1, math.MaxUint64)
	c.confChanges.track(entries)
	c.barrier.track(entries, c.raw.BasicStatus().HardState.GetCommit())
	return err
}

// confChangePending reports whether an unapplied membership change would make raft refuse to campaign.
func (c *core) confChangePending() bool {
	s := c.raw.BasicStatus()
	return c.confChanges.pending(s.Applied, s.HardState.GetCommit())
}

// Campaign starts an election now, so that a single member need not wait for its election timeout. It does nothing if the node is
// not a voter, is a candidate already, or has a membership change to apply. The caller may retry.
func (n *Node) Campaign() {
	n.inbox.addCall(func(c *core) {
		s := c.raw.Status()
		if _, voter := s.Config.Voters.IDs()[c.cfg.ID]; voter && s.RaftState != raft.StateCandidate {
			c.campaign()
		}
	})
}

func (c *core) campaign() {
	if !c.confChangePending() && c.role() == Voter {
		_ = c.raw.Campaign() // fails only where it would at an election timeout
	}
}

// SkipWait shortens the first election timeout, since a starting member has already been without a leader while it was down.
func (n *Node) SkipWait() {
	n.inbox.addCall(func(c *core) {
		// Leave two ticks for an existing leader's heartbeat. Raft's randomised timeout still staggers the members.
		for left := c.cfg.ElectionTicks - 2; left > 0; left-- {
			if s := c.raw.BasicStatus(); s.Lead != raft.None || s.RaftState != raft.StateFollower {
				return
			}
			c.tick()
		}
	})
}

// tick advances raft's clock. At startup it pauses the clock just before the first election timeout until the membership changes
// in the log are applied, which can take longer on a slow disk. The guard may pause it at any later time.
func (c *core) tick() {
	if c.ticks++; c.ticks >= c.cfg.ElectionTicks {
		if c.pausesClock() || c.starting && c.leader.Load() == raft.None && c.confChangePending() {
			return
		}
		c.starting = false
	}
	c.raw.Tick()
}

// SetDeferring sets whether this node leaves elections to the others. It still votes, and accepts a transfer. Without pre-vote it has no effect.
func (n *Node) SetDeferring(deferring bool) { n.deferring.Store(deferring) }

// withholds reports whether to drop an outgoing message. To raft, a deferring node is one whose pre-vote requests are lost.
func (c *core) withholds(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgPreVote && c.deferring.Load()
}
