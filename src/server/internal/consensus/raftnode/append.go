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
func (c *core) queueAppend(m *raftpb.Message) {
	c.dropRepeatedAcks(m)
	c.appends.push(appendWork{
		snapshot: m.GetSnapshot(), entries: slices.Clip(m.GetEntries()), state: hardStateOf(m), responses: m.GetResponses(),
		synced: c.barrier.appending(m),
	})
	if m.GetSnapshot() != nil {
		c.applies.push(applyWork{snapshot: m.GetSnapshot()})
	}
}

// appender is the state of the goroutine that writes the WAL.
type appender struct {
	*Node
	lastState  *raftpb.HardState // the last one that it has written
	warnedSlow time.Time         // its last warning of a slow write
}

// run makes log entries durable. It writes a step of the queued work, fsyncs once, and then sends the responses.
func (a *appender) run() {
	defer a.appends.end()
	var work []appendWork
	var changes unsynced
	for stepBytes := int64(minStepBytes); ; {
		if work, changes = a.appends.take(work, stepBytes); work == nil {
			return
		}
		a.writing.Begin()
		if err := a.persist(work); err != nil {
			a.cfg.Fatal(err)
			return
		}
		took := a.writing.End()
		a.logSlowWrite(took)
		a.compareWrite(changes, took)
		if changes.bytes > 0 {
			stepBytes = nextStep(stepBytes, changes.bytes, took, max(a.electionTimeout()/2, 2*time.Duration(a.quorumDelay.Load())))
			a.lastWriteBytes.Store(min(changes.bytes, stepBytes))
		}
		a.storedCommit.Store(max(a.StoredCommit(), a.lastState.GetCommit()))
		a.appends.written()
		a.sendResponses(work)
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
func (a *appender) persist(work []appendWork) error {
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
			if err := a.persistSnapshot(w.snapshot); err != nil {
				return err
			}
		}
		if err := a.cfg.WAL.Append(w.state, w.entries); err != nil {
			return fmt.Errorf("raftnode: append to the WAL: %w", err)
		}
		mustSync = mustSync || w.synced != nil || len(w.entries) > 0 || w.snapshot != nil
		if w.state != nil {
			mustSync = mustSync || w.state.GetTerm() != a.lastState.GetTerm() || w.state.GetVote() != a.lastState.GetVote()
			a.lastState = w.state
		}
	}
	if mustSync {
		if err := a.cfg.WAL.Sync(); err != nil {
			return fmt.Errorf("raftnode: sync the WAL: %w", err)
		}
	}
	return nil
}

// persistSnapshot records a received snapshot.
func (a *appender) persistSnapshot(snapshot *raftpb.Snapshot) error {
	if err := a.cfg.WAL.Sync(); err != nil {
		return fmt.Errorf("raftnode: sync the WAL before a snapshot: %w", err)
	}
	if err := a.cfg.SaveSnapshot(snapshot); err != nil {
		return fmt.Errorf("raftnode: record snapshot at index %d: %w", snapshot.GetMetadata().GetIndex(), err)
	}
	return nil
}

// sendResponses sends the messages that waited for the fsync: acknowledgements and votes, to other members and to the core.
func (a *appender) sendResponses(work []appendWork) {
	var remote, own []*raftpb.Message
	for _, w := range work {
		if w.synced != nil {
			close(w.synced)
		}
		for _, r := range w.responses {
			if r.GetTo() == a.cfg.ID {
				own = append(own, r)
			} else {
				remote = append(remote, r)
			}
		}
	}
	a.send(remote)
	if len(own) > 0 {
		a.inbox.addMessages(own...)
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
