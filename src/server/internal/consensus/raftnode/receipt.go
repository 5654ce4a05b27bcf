package raftnode

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// A receipt is a follower's commit index, in the field Commit of a heartbeat response or a rejection. Raft reads that field in neither.
// It says that acknowledgements wait for the disk, and that the follower has memory for more entries. Up to that index its log equals
// the leader's, so a feed can start there. A receipt promises nothing about the disk.

// wantsFeed reports whether this node's disk has kept it from acknowledging for a tick, and it may accept more entries meanwhile.
func (c *core) wantsFeed() bool {
	if !c.appends.busy.Load() {
		return false
	}
	now := time.Now()
	all, _ := c.appends.pending()
	late := c.StalledFor(now) >= c.cfg.TickInterval || all.first > 0 && now.Sub(all.since) >= c.cfg.TickInterval
	return late && all.bytes < c.cfg.Limits.UnsyncedBytes
}

// addReceipt adds one to m if that is a heartbeat response, and a feed is wanted.
func (c *core) addReceipt(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgHeartbeatResp && c.wantsFeed() {
		m.Commit = new(c.commit.Load())
	}
}

// takeRejections removes the rejected appends from the responses of a MsgStorageAppend, and returns them with receipts, if a feed is
// wanted.
func (c *core) takeRejections(m *raftpb.Message) (rejections []*raftpb.Message) {
	m.Responses = slices.DeleteFunc(m.Responses, func(r *raftpb.Message) bool {
		if r.GetType() != raftpb.MsgAppResp || !r.GetReject() || !c.wantsFeed() {
			return false
		}
		r.Commit = new(c.commit.Load())
		rejections = append(rejections, r)
		return true
	})
	return rejections
}

// skipCommitted returns m, or the uncommitted part of an append that begins below the commit index. Raft would ignore all of it. A
// leader sends such appends when it has had no acknowledgement since that beginning.
func (c *core) skipCommitted(m *raftpb.Message) *raftpb.Message {
	if m.GetType() != raftpb.MsgApp || len(m.GetEntries()) == 0 {
		return m
	}
	last := m.GetIndex() + uint64(len(m.GetEntries()))
	commit := c.raw.BasicStatus().HardState.GetCommit()
	if commit <= m.GetIndex() || commit > last {
		return m
	}
	skipped := commit - m.GetIndex()
	rest := &raftpb.Message{
		Type: m.Type, From: m.From, To: m.To, Term: m.Term, Commit: m.Commit, Index: new(commit), LogTerm: m.GetEntries()[skipped-1].Term,
	}
	for _, e := range m.GetEntries()[skipped:] {
		rest.Entries = append(rest.Entries, proto.CloneOf(e)) // the entries of a message share its buffer
	}
	return rest
}
