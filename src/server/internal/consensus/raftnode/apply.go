package raftnode

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// applyWork is either a MsgStorageApply or a snapshot to install.
type applyWork struct {
	message  *raftpb.Message
	snapshot *raftpb.Snapshot
	// after, if not nil, must be closed before message is applied.
	after <-chan struct{}
}

// runApplier feeds the state machine in log order.
func (n *Node) runApplier() {
	var work []applyWork
	for {
		var ok bool
		if work, ok = n.applies.takeAll(work); !ok {
			return
		}
		for _, w := range work {
			if !n.awaitDisk(w) {
				return
			}
			if w.snapshot != nil {
				n.cfg.Machine.Install(w.snapshot)
				continue
			}
			n.cfg.Machine.Apply(w.message.GetEntries())
			n.inbox.addMessages(w.message.GetResponses()...)
		}
	}
}

// awaitDisk waits for the WAL as far as w needs that. It returns false if the node has stopped first.
func (n *Node) awaitDisk(w applyWork) bool {
	// A snapshot is installed only after the hard state that commits it is durable. Otherwise a restart would ignore the snapshot
	// record and find the database ahead of the log.
	index, slackBytes := w.snapshot.GetMetadata().GetIndex(), int64(0)
	if entries := w.message.GetEntries(); len(entries) > 0 {
		index, slackBytes = entries[len(entries)-1].GetIndex(), n.cfg.Limits.UnsyncedBytes
	}
	if w.after == nil && !n.appends.exceeds(index, slackBytes) {
		return true
	}
	n.awaitingDisk.Begin()
	defer n.awaitingDisk.End()
	if w.after != nil {
		select {
		case <-w.after:
		case <-n.stop:
			return false
		}
	}
	return n.appends.await(index, slackBytes)
}

// AwaitingDiskFor returns how long the state machine has been waiting for the WAL, or 0 if it is not.
func (n *Node) AwaitingDiskFor(now time.Time) time.Duration { return n.awaitingDisk.For(now) }
