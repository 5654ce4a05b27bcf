package raftnode

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Guard restricts a node whose storage, or that of a peer, may not have kept raft's promises. The core calls its methods, so they
// must not block.
type Guard interface {
	// Role returns what the node may do at present.
	Role() Role
	// Allows reports whether raft may see a message from another member.
	Allows(*raftpb.Message) bool
	// Appending is called with each MsgStorageAppend, before any message that depends on it is sent.
	Appending(*raftpb.Message)
}

// Role is what a Guard lets a node do.
type Role int

const (
	// Voter is unrestricted.
	Voter Role = iota
	// Follower does not campaign.
	Follower
	// Fenced does not campaign and has no leader.
	Fenced
)

func (c *core) role() Role {
	if c.cfg.Guard == nil {
		return Voter
	}
	return c.cfg.Guard.Role()
}

// allows reports whether a message from the inbox may be stepped.
func (c *core) allows(m *raftpb.Message) bool {
	switch from := m.GetFrom(); {
	case c.cfg.Guard == nil:
		return !c.logIsLost(m)
	case from == c.cfg.ID, raft.IsLocalMsgTarget(from):
		return true
	}
	return c.cfg.Guard.Allows(m)
}

// pausesClock reports whether the election timer must stand still. A fenced leader's runs on, so that it steps down.
func (c *core) pausesClock() bool {
	role := c.role()
	if role == Voter || c.raw.BasicStatus().RaftState == raft.StateLeader {
		return false
	}
	if role == Fenced && c.leader.Load() != raft.None {
		_ = c.raw.ForgetLeader() // it cannot fail for a follower
	}
	return true
}
