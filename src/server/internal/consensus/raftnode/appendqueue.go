package raftnode

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// entryOverheadBytes is the memory of an entry in addition to its data.
const entryOverheadBytes = 128

// A sync covers one step of the queue, so that a slow disk shows its progress. A step adapts to what the disk stores in half an election
// timeout, or in twice the time of a commit if all disks are slow.
const minStepBytes, maxStepBytes = 256 << 10, 64 << 20

// appendWork is either the contents of MsgStorageAppends, or a job that needs exclusive access to the WAL, such as recording a
// snapshot.
type appendWork struct {
	snapshot  *raftpb.Snapshot
	entries   []*raftpb.Entry
	state     *raftpb.HardState
	responses []*raftpb.Message
	// synced, if not nil, forces a sync and is closed after it.
	synced chan struct{}

	job func() error

	changes unsynced // set by push
}

func (w *appendWork) plain() bool { return w.job == nil && w.snapshot == nil && w.synced == nil }

// absorb adds the next work to w if one append can do both, and reports whether it did. Otherwise a stalled disk would collect two
// appends for each entry, and flood the leader with their acknowledgements afterwards.
func (w *appendWork) absorb(next *appendWork) bool {
	overwrites := len(w.entries) > 0 && len(next.entries) > 0 && next.entries[0].GetIndex() != w.entries[len(w.entries)-1].GetIndex()+1
	if overwrites || !w.plain() || !next.plain() || w.changes.bytes+next.changes.bytes > minStepBytes {
		return false
	}
	w.entries = append(w.entries, next.entries...)
	w.changes.add(next.changes)
	w.state = cmp.Or(next.state, w.state)
	for _, r := range next.responses {
		last := len(w.responses) - 1
		if last < 0 || !acknowledgeSameLog(w.responses[last], r) {
			w.responses = append(w.responses, r)
		} else if r.GetIndex() > w.responses[last].GetIndex() {
			w.responses[last] = r
		}
	}
	return true
}

// cut removes the first minStepBytes from w and returns them, if more entries follow. The responses wait for the rest.
func (w *appendWork) cut() (head appendWork, ok bool) {
	var bytes int64
	count := 1 + slices.IndexFunc(w.entries, func(e *raftpb.Entry) bool {
		bytes += int64(len(e.GetData())) + entryOverheadBytes
		return bytes >= minStepBytes
	})
	if count == 0 || count == len(w.entries) {
		return head, false
	}
	head = appendWork{snapshot: w.snapshot, entries: w.entries[:count:count]}
	if w.state != nil { // the WAL's commit index never precedes its entries, nor do they precede their term
		commit := min(w.state.GetCommit(), head.entries[count-1].GetIndex())
		head.state = &raftpb.HardState{Term: w.state.Term, Vote: w.state.Vote, Commit: &commit}
	}
	w.snapshot, w.entries = nil, w.entries[count:]
	return head, true
}

// acknowledgeSameLog reports whether two messages are acknowledgements, of which the higher implies the other.
func acknowledgeSameLog(a, b *raftpb.Message) bool {
	return isAck(a) && isAck(b) && a.GetTo() == b.GetTo() && a.GetTerm() == b.GetTerm()
}

func isAck(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgAppResp && !m.GetReject() }

// appendQueue holds the work of the appender, and so knows which part of the log in memory is not on disk.
//
// The synced index is not stored, because an append may overwrite entries: a sync that ends later says nothing about those indexes.
type appendQueue struct {
	busy atomic.Bool // work is queued or being written

	mu              sync.Mutex // guards the fields below; no other lock is taken under it
	filled, synced  sync.Cond
	items           []appendWork
	queued, writing unsynced      // of items, and of the work that the appender has taken
	wrote           chan struct{} // closed by written; nil while nobody waits for it
	last            uint64        // of the log in memory
	closed          bool          // the core has stopped
	ended           bool          // the appender has
}

// unsynced sums up changes of the log. The zero value has none.
type unsynced struct {
	first uint64 // the lowest index
	bytes int64
	since time.Time // when the oldest was queued
}

func (u *unsynced) add(later unsynced) {
	if u.first == 0 {
		*u = later
	} else if later.first > 0 {
		u.first, u.bytes = min(u.first, later.first), u.bytes+later.bytes
	}
}

func (q *appendQueue) init(last uint64) { q.filled.L, q.synced.L, q.last = &q.mu, &q.mu, last }

// truncate announces that the next push replaces the log after index. The synced index is correct from here on.
func (q *appendQueue) truncate(index uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.last = min(q.last, index)
}

func (q *appendQueue) push(w appendWork) {
	q.mu.Lock()
	for head, ok := w.cut(); ok; head, ok = w.cut() {
		q.pushLocked(head)
	}
	q.pushLocked(w)
	q.busy.Store(true)
	q.mu.Unlock()
	q.filled.Signal()
}

func (q *appendQueue) pushLocked(w appendWork) {
	if index := w.snapshot.GetMetadata().GetIndex(); index > 0 {
		w.changes.add(unsynced{min(q.last+1, index), entryOverheadBytes, time.Now()})
		q.last = index
	}
	if count := len(w.entries); count > 0 {
		w.changes.add(unsynced{w.entries[0].GetIndex(), dataBytes(w.entries) + int64(count)*entryOverheadBytes, time.Now()})
		q.last = w.entries[count-1].GetIndex()
	}
	q.queued.add(w.changes)
	if last := len(q.items) - 1; last < 0 || !q.items[last].absorb(&w) {
		q.items = append(q.items, w)
	}
}

// take blocks until there is work and returns about stepBytes of it, or nil once the queue is closed and empty. reuse becomes the buffer
// for later work. The caller must call written before it takes more.
func (q *appendQueue) take(reuse []appendWork, stepBytes int64) (work []appendWork, changes unsynced) {
	clear(reuse)
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) == 0 {
		if q.closed {
			return nil, changes
		}
		q.filled.Wait()
	}
	count := 0
	for ; count < len(q.items) && (count == 0 || changes.bytes+q.items[count].changes.bytes <= stepBytes); count++ {
		changes.add(q.items[count].changes)
	}
	work, q.items = q.items, append(reuse[:0], q.items[count:]...)
	clear(work[count:])
	q.writing, q.queued = changes, unsynced{}
	for i := range q.items {
		q.queued.add(q.items[i].changes)
	}
	return work[:count], changes
}

// written records that the work from take is durable.
func (q *appendQueue) written() {
	q.mu.Lock()
	q.writing = unsynced{}
	if q.wrote != nil {
		close(q.wrote)
		q.wrote = nil
	}
	q.busy.Store(len(q.items) > 0)
	q.mu.Unlock()
	q.synced.Broadcast()
}

func (q *appendQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.filled.Signal()
}

// end records that nothing more will be synced.
func (q *appendQueue) end() {
	q.mu.Lock()
	q.ended = true
	q.mu.Unlock()
	q.synced.Broadcast()
}

func (q *appendQueue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items)
}

// pending returns all changes that are not durable, and the synced index.
func (q *appendQueue) pending() (all unsynced, synced uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if all = q.pendingLocked(); all.first > 0 {
		return all, min(all.first-1, q.last)
	}
	return all, q.last
}

func (q *appendQueue) pendingLocked() unsynced {
	all := q.writing
	all.add(q.queued)
	return all
}

// exceeds reports whether the log up to index is not synced, and more than slackBytes wait for the disk.
func (u unsynced) exceeds(index uint64, slackBytes int64) bool {
	return u.first <= index && u.bytes > slackBytes
}

func (q *appendQueue) exceeds(index uint64, slackBytes int64) bool {
	all, _ := q.pending()
	return all.exceeds(index, slackBytes)
}

// nextWrite returns a channel that is closed after the next write if exceeds holds, and otherwise nil.
func (q *appendQueue) nextWrite(index uint64, slackBytes int64) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.pendingLocked().exceeds(index, slackBytes) {
		return nil
	}
	if q.wrote == nil {
		q.wrote = make(chan struct{})
	}
	return q.wrote
}

// await waits while exceeds holds. It returns false if the appender ends first.
func (q *appendQueue) await(index uint64, slackBytes int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.pendingLocked().exceeds(index, slackBytes) {
		if q.ended {
			return false
		}
		q.synced.Wait()
	}
	return true
}
