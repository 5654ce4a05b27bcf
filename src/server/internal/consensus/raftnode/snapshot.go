package raftnode

import "go.etcd.io/raft/v3/raftpb"

// Raft takes its configuration from a snapshot as soon as it steps the message. A change that the state machine has yet to apply would
// then reach raft on top of a configuration that already includes it and later ones (etcd#11510). So a snapshot waits for such changes,
// which to raft is a slow network.

// holdSnapshot reports whether m must not be stepped now. It keeps the latest such snapshot. It drops the appends of its leader,
// because a rejection would make that send another one. Their index tells nothing: the leader probes at the snapshot that raft has asked
// for, but sends a later database.
func (c *core) holdSnapshot(m *raftpb.Message) bool {
	switch m.GetType() {
	case raftpb.MsgSnap:
		if !c.confChangePending() {
			return false
		}
		c.heldSnapshot = m
		return true
	case raftpb.MsgApp:
		held := c.heldSnapshot
		return held != nil && m.GetTerm() == held.GetTerm()
	}
	return false
}

// releaseSnapshot puts a held snapshot in front of messages, once it need not wait any more.
func (c *core) releaseSnapshot(messages []*raftpb.Message) []*raftpb.Message {
	if c.heldSnapshot == nil || c.confChangePending() {
		return messages
	}
	messages = append([]*raftpb.Message{c.heldSnapshot}, messages...)
	c.heldSnapshot = nil
	return messages
}
