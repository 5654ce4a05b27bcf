package raftnode

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"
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

func (n *Node) electionTimeout() time.Duration {
	return time.Duration(n.cfg.ElectionTicks) * n.cfg.TickInterval
}
