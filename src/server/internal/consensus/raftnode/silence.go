package raftnode

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// A leader whose machine has disappeared resets no connection. Its followers notice only that it is silent, and react in two steps:
//
//  1. After suspectTicks they hold proposals. A proposal that is forwarded to a dead leader ends with an unknown outcome, whereas
//     a held one goes to the next leader.
//  2. After the election timeout they start a fast election. Raft would wait for a random time of up to another timeout, to avoid
//     split votes. Taking turns, with a tie-break, usually avoids them too.

// suspectTicks is the number of ticks without a message from the leader after which proposals are held.
const suspectTicks = 3

// countSilence runs before each tick of raft.
func (c *core) countSilence() {
	leader := c.leader.Load()
	if leader == raft.None || leader == c.cfg.ID || c.cfg.PlainFailover {
		return
	}
	if c.silentTicks++; c.silentTicks == c.cfg.ElectionTicks {
		c.electWithout(leader)
	}
}

// noteLeaderMessage ends the silence if m is one of the leader's messages that also reset raft's election timer.
func (c *core) noteLeaderMessage(m *raftpb.Message) {
	t := m.GetType()
	if m.GetFrom() != c.leader.Load() || t != raftpb.MsgHeartbeat && t != raftpb.MsgApp && t != raftpb.MsgSnap {
		return
	}
	if c.suspectsLeader() {
		c.blocked = false
	}
	c.silentTicks = 0
}

func (c *core) suspectsLeader() bool { return c.silentTicks >= suspectTicks }

// noteResponse records that a follower has responded to a heartbeat.
func (c *core) noteResponse(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgHeartbeatResp && c.leader.Load() == c.cfg.ID {
		c.respondedAt[m.GetFrom()] = c.ticks
	}
}

// Silence returns for how long a follower has certainly not responded to this leader. A pause of this node does not count.
func (n *Node) Silence(follower uint64) time.Duration {
	return call(n, func(c *core) time.Duration {
		const unsure = 2 // the tick of its last response, and the heartbeat that is in flight
		ticks := c.ticks - max(c.respondedAt[follower], c.termBegan) - unsure
		return time.Duration(max(ticks, 0)) * c.cfg.TickInterval
	})
}
