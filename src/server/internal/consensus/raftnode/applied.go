package raftnode

import "go.etcd.io/raft/v3/raftpb"

// Applied returns the last log index that raft knows to be applied. The state machine may be ahead, since raft is notified
// asynchronously. Raft still reads the entries after Applied, so they must not be compacted.
func (n *Node) Applied() uint64 { return n.applied.Load() }

// noteApplied advances Applied if m is a storage response. The core calls it after stepping m.
func (c *core) noteApplied(m *raftpb.Message) {
	switch m.GetType() {
	case raftpb.MsgStorageApplyResp:
		if last := len(m.GetEntries()) - 1; last >= 0 {
			c.applied.Store(max(c.applied.Load(), m.GetEntries()[last].GetIndex()))
		}
	case raftpb.MsgStorageAppendResp:
		c.applied.Store(max(c.applied.Load(), m.GetSnapshot().GetMetadata().GetIndex()))
	}
}
