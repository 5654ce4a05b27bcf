package raftnode

import (
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// appendWork is either a MsgStorageAppend or a job that needs exclusive access to the WAL, such as recording a snapshot.
type appendWork struct {
	message *raftpb.Message
	job     func() error
	// synced, if not nil, forces a sync and is closed after it.
	synced chan struct{}
}

// InWAL runs f on the appender goroutine, after all appends queued so far. f has exclusive access to the WAL. An error from f is
// fatal to the member.
func (n *Node) InWAL(f func() error) { n.queueAppend(appendWork{job: f}) }

func (n *Node) queueAppend(w appendWork) {
	n.unsynced.Add(1)
	n.appends.push(w)
}

// runAppender makes log entries durable. It writes all queued work, fsyncs once, and then sends the responses.
func (n *Node) runAppender() {
	var work []appendWork
	for {
		var ok bool
		if work, ok = n.appends.takeAll(work); !ok {
			return
		}
		synced, _ := n.cfg.Storage.LastIndex() // in memory: it cannot fail
		n.pace.synced.Store(synced)
		n.writing.Begin()
		if err := n.persist(work); err != nil {
			n.cfg.Fatal(err)
			return
		}
		n.logSlowWrite(n.writing.End())
		n.unsynced.Add(-int64(len(work)))
		n.sendResponses(work)
	}
}

// persist returns when all of work is durable and in the in-memory log. It keeps raft's order, since a snapshot drops the entries
// that came before it.
func (n *Node) persist(work []appendWork) error {
	mustSync := false
	for _, w := range work {
		if w.job != nil {
			if err := w.job(); err != nil {
				return err
			}
			continue
		}
		m := w.message
		// Persist a received snapshot first: its hard state commits entries that exist only in the snapshot.
		if m.GetSnapshot() != nil {
			if err := n.persistSnapshot(m.GetSnapshot()); err != nil {
				return err
			}
		}
		mustSync = mustSync || w.synced != nil
		state := hardStateOf(m)
		if err := n.cfg.WAL.Append(state, m.GetEntries()); err != nil {
			return fmt.Errorf("raftnode: append to the WAL: %w", err)
		}
		mustSync = mustSync || len(m.GetEntries()) > 0 || m.GetSnapshot() != nil
		if state != nil {
			mustSync = mustSync || state.GetTerm() != n.lastState.GetTerm() || state.GetVote() != n.lastState.GetVote()
			n.lastState = state
			_ = n.cfg.Storage.SetHardState(state) // it cannot fail: it is a field in memory
		}
		if err := n.cfg.Storage.Append(m.GetEntries()); err != nil {
			return fmt.Errorf("raftnode: append to the in-memory raft log: %w", err)
		}
	}
	if mustSync {
		if err := n.cfg.WAL.Sync(); err != nil {
			return fmt.Errorf("raftnode: sync the WAL: %w", err)
		}
	}
	for _, w := range work {
		// Install a snapshot only after the hard state that commits it is durable. Otherwise a restart would ignore the snapshot
		// record and find the database ahead of the log. Later entries cannot overtake the snapshot, since raft hands them out
		// only after the response to this append.
		if w.message.GetSnapshot() != nil {
			n.applies.push(applyWork{snapshot: w.message.GetSnapshot()})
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
	if err := n.cfg.Storage.ApplySnapshot(snapshot); err != nil {
		return fmt.Errorf("raftnode: apply the snapshot at index %d to the in-memory raft log: %w", snapshot.GetMetadata().GetIndex(), err)
	}
	return nil
}

// sendResponses sends the messages that waited for the fsync: acknowledgements to the leader, votes, and responses to the core.
func (n *Node) sendResponses(work []appendWork) {
	var remote, own []*raftpb.Message
	for _, w := range work {
		if w.synced != nil {
			close(w.synced)
		}
		for _, r := range w.message.GetResponses() {
			if r.GetTo() == n.cfg.ID {
				own = append(own, r)
			} else {
				remote = append(remote, r)
			}
		}
	}
	if len(remote) > 0 {
		n.cfg.Send(remote)
	}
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
