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

// applier is the goroutine that calls the state machine. It has no state of its own.
type applier struct{ *Node }

// run feeds the state machine in log order.
func (a *applier) run() {
	var work []applyWork
	for {
		var ok bool
		if work, ok = a.applies.takeAll(work); !ok {
			return
		}
		for _, w := range work {
			if !a.awaitDisk(w) {
				return
			}
			if w.snapshot != nil {
				a.cfg.Machine.Install(w.snapshot)
				continue
			}
			a.cfg.Machine.Apply(w.message.GetEntries())
			a.inbox.addMessages(w.message.GetResponses()...)
		}
	}
}

// awaitDisk waits for the WAL as far as w needs that. It returns false if the node has stopped first.
func (a *applier) awaitDisk(w applyWork) bool {
	// A snapshot is installed only after the hard state that commits it is durable. Otherwise a restart would ignore the snapshot
	// record and find the database ahead of the log.
	index, slackBytes := w.snapshot.GetMetadata().GetIndex(), int64(0)
	if entries := w.message.GetEntries(); len(entries) > 0 {
		index, slackBytes = entries[len(entries)-1].GetIndex(), a.cfg.Limits.UnsyncedBytes
	}
	if w.after == nil && !a.appends.exceeds(index, slackBytes) {
		return true
	}
	a.awaitingDisk.Begin()
	defer a.awaitingDisk.End()
	if w.after != nil {
		select {
		case <-w.after:
		case <-a.stop:
			return false
		}
	}
	return a.appends.await(index, slackBytes)
}

// AwaitingDiskFor returns how long the state machine has been waiting for the WAL, or 0 if it is not.
func (n *Node) AwaitingDiskFor(now time.Time) time.Duration { return n.awaitingDisk.For(now) }
