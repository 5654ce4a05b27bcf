package raftnode

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// acknowledgement is the content of a MsgAppResp that rejects nothing.
type acknowledgement struct{ to, term, index uint64 }

// dropRepeatedAcks removes the responses of a MsgStorageAppend that tell the leader nothing new. The leader announces each commit in an
// empty append, and raft acknowledges the same entries again, which is a quarter of all messages at a low write rate.
//
// The first acknowledgement may have been lost. The leader then repeats its append after the next heartbeat. That one changes no
// hard state, so it is acknowledged.
func (c *core) dropRepeatedAcks(m *raftpb.Message) {
	onlyCommits := m.Commit != nil && len(m.GetEntries()) == 0 && m.GetSnapshot() == nil
	m.Responses = slices.DeleteFunc(m.Responses, func(r *raftpb.Message) bool {
		if r.GetType() != raftpb.MsgAppResp || r.GetReject() || r.GetTo() == c.cfg.ID {
			return false
		}
		last := c.lastAck
		c.lastAck = acknowledgement{r.GetTo(), r.GetTerm(), r.GetIndex()}
		return onlyCommits && c.lastAck == last
	})
}
