package raftnode

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"
)

// ErrLogLost means that this member has acknowledged entries that are missing from its log: the data directory was emptied or
// rolled back. The member must stop voting and acknowledging, since a quorum may depend on the lost entries.
var ErrLogLost = errors.New("this member's raft log lacks entries that it has acknowledged: its data directory was emptied or rolled " +
	"back; remove this member from the cluster, move its data directory aside and add it again")

// logIsLost reports whether the leader relies on entries that are missing from the log, and calls Fatal if so. A heartbeat's
// commit index never exceeds what its receiver has acknowledged in the same term, so those entries were once in the log
// (etcd#21178, etcd#10817: raft itself would panic).
func (c *core) logIsLost(m *raftpb.Message) bool {
	if c.logLost {
		return true
	}
	if m.GetType() != raftpb.MsgHeartbeat {
		return false
	}
	last, err := c.cfg.Storage.LastIndex()
	if err != nil || m.GetCommit() <= last || m.GetTerm() < c.raw.BasicStatus().HardState.GetTerm() {
		return false
	}
	c.logLost = true
	c.cfg.Fatal(fmt.Errorf("raftnode: this member acknowledged raft index %d to the leader, but its raft log ends at index %d: %w",
		m.GetCommit(), last, ErrLogLost))
	return true
}

const (
	// slowWrite is the duration from which every WAL write is logged.
	slowWrite = time.Second
	// slowWarningInterval is how often shorter ones are, if they take two heartbeat intervals. An etcd leader warns from there on.
	slowWarningInterval = 10 * time.Second
)

// logSlowWrite counts and logs a WAL write that was slow.
func (a *appender) logSlowWrite(took time.Duration) {
	expected := min(2*a.cfg.TickInterval, slowWrite)
	if took < expected {
		return
	}
	a.meter.SlowWrites.Inc()
	if a.leader.Load() == a.cfg.ID {
		a.meter.LateTicks.Inc()
	}
	if took >= slowWrite || time.Since(a.warnedSlow) >= slowWarningInterval {
		a.warnedSlow = time.Now()
		a.cfg.Logger.Warn("slow fdatasync", zap.Duration("took", took), zap.Duration("expected-duration", expected))
	}
}

// StalledFor returns how long the current WAL write has been waiting for the disk, or 0 if none is in progress.
func (n *Node) StalledFor(now time.Time) time.Duration { return n.writing.For(now) }

// SetUnfit sets whether this member should not lead, for a reason that raft cannot see. An unfit member transfers leadership
// whenever it is elected, provided that another member can take over.
func (n *Node) SetUnfit(unfit bool) { n.unfit.Store(unfit) }

// transferIfUnfit transfers leadership if this member is unfit, is outpaced or blocks its followers. Heartbeats need no disk,
// so followers would see a healthy leader while it cannot commit a membership change or send a snapshot, and until it has used up
// Limits.UnsyncedBytes (etcd#13527).
func (c *core) transferIfUnfit(now time.Time) {
	if c.leader.Load() != c.cfg.ID {
		return
	}
	f := c.followers()
	c.pace.follower.stored(f.match)
	c.pace.follower.wait(now)
	c.pace.quorum.wait(now)
	c.quorumDelay.Store(int64(c.pace.quorum.delay))
	stalled := c.blocksFollowers(now, f) || c.holdsBack(now) // blocksFollowers must see every tick
	// An unfit leader first commits a membership change: a successor that it removes would hand the leadership back.
	if !stalled && (!c.unfit.Load() || len(c.barrier.uncommitted) > 0) {
		return
	}
	target := c.successor(f)
	if target == raft.None {
		return
	}
	c.cfg.Logger.Warn("transferring leadership because this member's disk is stalled or its data is inconsistent",
		zap.Duration("disk-stalled-for", c.StalledFor(now)), zap.String("to", fmt.Sprintf("%x", target)))
	c.raw.TransferLeader(target)
}

// successor returns the follower to transfer leadership to, or raft.None if there is none or a transfer is in progress.
func (c *core) successor(f followers) uint64 {
	if len(f.furthest) == 0 || c.raw.BasicStatus().LeadTransferee != raft.None {
		return raft.None
	}
	return f.furthest[rand.N(len(f.furthest))] // an unfit follower ignores the transfer, so a retry must be able to pick another
}

// followers sums up the progress of a leader's voting followers.
type followers struct {
	count       int
	replicating int      // those that are active and receive new entries
	match       uint64   // the highest index that an active one has stored
	furthest    []uint64 // the IDs of the active ones at match
}

func (c *core) followers() (f followers) {
	c.raw.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == c.cfg.ID || p.IsLearner {
			return
		}
		if f.count++; !p.RecentActive || p.Match == 0 {
			return
		}
		if p.State == tracker.StateReplicate {
			f.replicating++
		}
		if p.Match > f.match {
			f.match, f.furthest = p.Match, nil
		}
		if p.Match == f.match {
			f.furthest = append(f.furthest, id)
		}
	})
	return f
}

func (n *Node) electionTimeout() time.Duration {
	return time.Duration(n.cfg.ElectionTicks) * n.cfg.TickInterval
}
