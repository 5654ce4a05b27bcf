package raftnode

import (
	"context"

	"go.etcd.io/raft/v3"

	"quoin.dev/pkg/meter"
)

// Meter holds the metrics of a node.
type Meter struct {
	LeaderChanges meter.Counter // times that a new leader became known
	LateTicks     meter.Counter // heartbeats that this leader sent late by an interval or more, and its SlowWrites
	SlowWrites    meter.Counter // WAL writes of two heartbeat intervals or more
	SlowestCommit meter.Peak    // from the append of an entry to its commit

	handovers [BrokenLink + 1]meter.Counter
}

// Handovers returns how often this node has handed over leadership for a reason.
func (m *Meter) Handovers(r Reason) uint64 { return m.handovers[r].Load() }

// Meter returns the node's metrics.
func (n *Node) Meter() *Meter { return &n.meter }

// Queues holds the lengths of a node's queues.
type Queues struct {
	// Proposals that raft has not taken yet, and their bytes.
	Proposals, ProposalBytes int
	// Appends wait for the disk, Applies for the state machine. Each may hold many entries. Work in progress is not counted.
	Appends, Applies int
}

// Queues returns the current queue lengths.
func (n *Node) Queues() (q Queues) {
	n.inbox.mu.Lock()
	q.Proposals, q.ProposalBytes = n.inbox.pending, n.inbox.pendingBytes
	n.inbox.mu.Unlock()
	q.Appends, q.Applies = n.appends.len(), n.applies.len()
	return q
}

// Lags returns the number of unacknowledged log entries per follower. It returns nil if this node is not the leader, or if ctx is
// done before the core responds.
func (n *Node) Lags(ctx context.Context) map[uint64]uint64 {
	answer := make(chan map[uint64]uint64, 1)
	n.inbox.addCall(func(c *core) { answer <- lags(c.raw.Status()) })
	select {
	case of := <-answer:
		return of
	case <-ctx.Done():
	case <-n.stop:
	}
	return nil
}

func lags(s raft.Status) map[uint64]uint64 {
	if s.RaftState != raft.StateLeader {
		return nil
	}
	of, last := map[uint64]uint64{}, max(s.Progress[s.ID].Match, s.HardState.GetCommit())
	for id, p := range s.Progress {
		if id != s.ID {
			of[id] = last - min(last, p.Match)
		}
	}
	return of
}
