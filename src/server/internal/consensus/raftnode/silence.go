package raftnode

import (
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
func (n *Node) countSilence() {
	leader := n.leader.Load()
	if leader == raft.None || leader == n.cfg.ID {
		return
	}
	if n.silentTicks++; n.silentTicks == n.cfg.ElectionTicks {
		n.electWithout(leader)
	}
}

// noteLeaderMessage ends the silence if m is one of the leader's messages that also reset raft's election timer.
func (n *Node) noteLeaderMessage(m *raftpb.Message) {
	t := m.GetType()
	if m.GetFrom() != n.leader.Load() || t != raftpb.MsgHeartbeat && t != raftpb.MsgApp && t != raftpb.MsgSnap {
		return
	}
	if n.suspectsLeader() {
		n.blocked = false
	}
	n.silentTicks = 0
}

func (n *Node) suspectsLeader() bool { return n.silentTicks >= suspectTicks }
