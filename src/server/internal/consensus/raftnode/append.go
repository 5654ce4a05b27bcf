package raftnode

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// InWAL runs f on the appender goroutine, after all appends queued so far. f has exclusive access to the WAL. An error from f is
// fatal to the member.
func (n *Node) InWAL(f func() error) { n.appends.push(appendWork{job: f}) }

// queueAppend hands a MsgStorageAppend to the appender, and the snapshot in it to the applier.
func (n *Node) queueAppend(m *raftpb.Message) {
	n.dropRepeatedAcks(m)
	n.appends.push(appendWork{
		snapshot: m.GetSnapshot(), entries: slices.Clip(m.GetEntries()), state: hardStateOf(m), responses: m.GetResponses(),
		synced: n.barrier.appending(m),
	})
	if m.GetSnapshot() != nil {
		n.applies.push(applyWork{snapshot: m.GetSnapshot()})
	}
}

// runAppender makes log entries durable. It writes a step of the queued work, fsyncs once, and then sends the responses.
func (n *Node) runAppender() {
	defer n.appends.end()
	var work []appendWork
	var changes unsynced
	for stepBytes := int64(minStepBytes); ; {
		if work, changes = n.appends.take(work, stepBytes); work == nil {
			return
		}
		n.writing.Begin()
		if err := n.persist(work); err != nil {
			n.cfg.Fatal(err)
			return
		}
		took := n.writing.End()
		n.logSlowWrite(took)
		n.compareWrite(changes, took)
		if changes.bytes > 0 {
			stepBytes = nextStep(stepBytes, changes.bytes, took, max(n.electionTimeout()/2, 2*time.Duration(n.pace.quorum.delay.Load())))
			n.lastWriteBytes.Store(min(changes.bytes, stepBytes))
		}
		n.storedCommit.Store(max(n.StoredCommit(), n.lastState.GetCommit()))
		n.appends.written()
		n.sendResponses(work)
	}
}

// nextStep returns the size of the next step, after a write of so many bytes. A small write that is quick says nothing.
func nextStep(stepBytes, bytes int64, took, target time.Duration) int64 {
	fitting := float64(bytes) * float64(target) / float64(max(took, 1))
	if took <= target {
		fitting = max(float64(stepBytes), min(fitting, 4*float64(bytes)))
	}
	return int64(min(max(fitting, minStepBytes), maxStepBytes))
}

// StoredCommit returns the last commit index in the WAL. The entries up to it are synced.
func (n *Node) StoredCommit() uint64 { return n.storedCommit.Load() }

// persist returns when all of work is durable. It keeps raft's order, since a snapshot drops the entries that came before it.
func (n *Node) persist(work []appendWork) error {
	mustSync := false
	for _, w := range work {
		if w.job != nil {
			if err := w.job(); err != nil {
				return err
			}
			continue
		}
		// Persist a received snapshot first: its hard state commits entries that exist only in the snapshot.
		if w.snapshot != nil {
			if err := n.persistSnapshot(w.snapshot); err != nil {
				return err
			}
		}
		if err := n.cfg.WAL.Append(w.state, w.entries); err != nil {
			return fmt.Errorf("raftnode: append to the WAL: %w", err)
		}
		mustSync = mustSync || w.synced != nil || len(w.entries) > 0 || w.snapshot != nil
		if w.state != nil {
			mustSync = mustSync || w.state.GetTerm() != n.lastState.GetTerm() || w.state.GetVote() != n.lastState.GetVote()
			n.lastState = w.state
		}
	}
	if mustSync {
		if err := n.cfg.WAL.Sync(); err != nil {
			return fmt.Errorf("raftnode: sync the WAL: %w", err)
		}
	}
	return nil
}

// persistSnapshot records a received snapshot.
func (n *Node) persistSnapshot(snapshot *raftpb.Snapshot) error {
	if err := n.cfg.WAL.Sync(); err != nil {
		return fmt.Errorf("raftnode: sync the WAL before a snapshot: %w", err)
	}
	if err := n.cfg.SaveSnapshot(snapshot); err != nil {
		return fmt.Errorf("raftnode: record snapshot at index %d: %w", snapshot.GetMetadata().GetIndex(), err)
	}
	return nil
}

// sendResponses sends the messages that waited for the fsync: acknowledgements and votes, to other members and to the core.
func (n *Node) sendResponses(work []appendWork) {
	var remote, own []*raftpb.Message
	for _, w := range work {
		if w.synced != nil {
			close(w.synced)
		}
		for _, r := range w.responses {
			if r.GetTo() == n.cfg.ID {
				own = append(own, r)
			} else {
				remote = append(remote, r)
			}
		}
	}
	n.send(remote)
	if len(own) > 0 {
		n.inbox.addMessages(own...)
	}
}

// hardStateOf returns the hard state that a MsgStorageAppend carries, nil if none.
func hardStateOf(m *raftpb.Message) *raftpb.HardState {
	state := &raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}
	if m.Term == nil && m.Vote == nil && m.Commit == nil || raft.IsEmptyHardState(state) {
		return nil
	}
	return state
}
