package raftnode

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// tick is the heartbeat interval of a scripted node. Its election timeout is ten of them.
const tick = 100 * time.Millisecond

// scripted is a running node whose peers the test plays. Unless an option changes that, it is voter 1 of three, and starts in term 1
// from a snapshot at bareIndex. It needs a bubble. Its methods return when the node is idle, and only sleep lets time pass.
type scripted struct {
	*Node
	w             *WithT
	config        Config
	logs          *observer.ObservedLogs
	disk, machine valve
	syncDelay     atomic.Int64 // as a time.Duration

	sent    recorder[*raftpb.Message]
	calls   recorder[string] // of the WAL and the state machine
	leaders recorder[[2]uint64]
	answers recorder[raft.ReadState]
	fatal   recorder[error]
	failIn  atomic.Int64 // if it is n > 0, the nth next call of the WAL fails
}

type recorder[T any] struct {
	mu   sync.Mutex
	list []T
}

func (r *recorder[T]) add(v T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = append(r.list, v)
}

// take returns what was added since the last call.
func (r *recorder[T]) take() (list []T) {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	list, r.list = r.list, nil
	return list
}

// A valve blocks the callers of pass while it is shut. Its capacity is 1.
type valve chan struct{}

func (v valve) pass() { v <- struct{}{}; <-v }
func (v valve) shut() { v <- struct{}{} }

func (v valve) open() {
	synctest.Wait()
	if len(v) > 0 {
		<-v
	}
	synctest.Wait()
}

func storageWith(w *WithT, voters ...uint64) *raft.MemoryStorage {
	storage := raft.NewMemoryStorage()
	w.Expect(storage.ApplySnapshot(snapshotWith(bareIndex, voters...))).To(Succeed())
	w.Expect(storage.SetHardState(&raftpb.HardState{Term: new(uint64(1)), Commit: new(uint64(bareIndex))})).To(Succeed())
	return storage
}

func newScripted(t *testing.T, options ...func(*scripted)) *scripted {
	t.Helper()
	core, logs := observer.New(zap.DebugLevel)
	s := &scripted{w: NewWithT(t), logs: logs, disk: make(valve, 1), machine: make(valve, 1)}
	s.config = Config{
		ID: 1, TickInterval: tick, ElectionTicks: 10, PreVote: true, Storage: storageWith(s.w, 1, 2, 3), Applied: bareIndex,
		WAL: s, Machine: s, ReadReady: s.answers.add, Fatal: s.fatal.add, Logger: zap.New(core), SendSnapshot: s.sent.add,
		SaveSnapshot:  func(*raftpb.Snapshot) error { return s.write("save snapshot") },
		LeaderChanged: func(leader, term uint64) { s.leaders.add([2]uint64{leader, term}) },
		Send: func(messages []*raftpb.Message) {
			if len(messages) == 0 {
				t.Error("the transport was called without messages")
			}
			for _, m := range messages {
				if m.GetCommit() > s.Commit() {
					t.Errorf("%q was sent while Commit returned %d", describe(m), s.Commit())
				}
				s.sent.add(m)
			}
		},
	}
	for _, option := range options {
		option(s)
	}
	var err error
	s.Node, err = New(s.config)
	s.w.Expect(err).NotTo(HaveOccurred())
	s.Run()
	t.Cleanup(func() {
		s.disk.open()
		s.machine.open()
		s.Stop()
	})
	synctest.Wait()
	return s
}

func withLimits(l Limits) func(*scripted) { return func(s *scripted) { s.config.Limits = l } }

// newFollower returns a node that follows member 2.
func newFollower(t *testing.T, options ...func(*scripted)) *scripted {
	t.Helper()
	s := newScripted(t, options...)
	s.heartbeat(0)
	s.forget()
	return s
}

// newLeader returns the leader of term 2. Nobody has acknowledged its first entry, which follows bareIndex.
func newLeader(t *testing.T, options ...func(*scripted)) *scripted {
	t.Helper()
	s := newScripted(t, options...)
	s.Campaign()
	s.receive(raftpb.MsgPreVoteResp, 2, 2, &raftpb.Message{})
	s.receive(raftpb.MsgVoteResp, 2, 2, &raftpb.Message{})
	s.w.Expect(s.Leader()).To(BeEquivalentTo(1))
	s.forget()
	return s
}

// newEstablishedLeader is like newLeader, but both followers have acknowledged the entry.
func newEstablishedLeader(t *testing.T, options ...func(*scripted)) *scripted {
	t.Helper()
	s := newLeader(t, options...)
	s.acknowledge(2, 11)
	s.acknowledge(3, 11)
	s.forget()
	return s
}

func (s *scripted) forget() {
	s.sent.take()
	s.calls.take()
}

func (s *scripted) write(call string) error {
	s.disk.pass()
	s.calls.add(call)
	if s.failIn.Add(-1) == 0 {
		return syscall.EIO
	}
	return nil
}

func (s *scripted) Append(_ *raftpb.HardState, entries []*raftpb.Entry) error {
	return s.write(fmt.Sprint("append ", len(entries)))
}

func (s *scripted) Sync() error {
	time.Sleep(time.Duration(s.syncDelay.Load()))
	return s.write("sync")
}

func (s *scripted) Apply(entries []*raftpb.Entry) {
	s.machine.pass()
	s.calls.add(fmt.Sprint("apply to ", entries[len(entries)-1].GetIndex()))
}

func (s *scripted) Install(snapshot *raftpb.Snapshot) {
	s.calls.add(fmt.Sprint("install ", snapshot.GetMetadata().GetIndex()))
}

func (s *scripted) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// inCore runs f in the core.
func (s *scripted) inCore(f func(*core)) {
	call(s.Node, func(c *core) bool { f(c); return true })
	synctest.Wait()
}

func addressed(kind raftpb.MessageType, from, term uint64, m *raftpb.Message) *raftpb.Message {
	m.Type, m.From, m.To, m.Term = kind.Enum(), new(from), new(uint64(1)), new(term)
	return m
}

func (s *scripted) receive(kind raftpb.MessageType, from, term uint64, m *raftpb.Message) {
	synctest.Wait()
	s.Step(addressed(kind, from, term, m))
	synctest.Wait()
}

// heartbeat comes from member 2 in term 1.
func (s *scripted) heartbeat(commit uint64) {
	s.receive(raftpb.MsgHeartbeat, 2, 1, &raftpb.Message{Commit: &commit})
}

// appendOf returns the body of an append that follows an entry of term 1, with one entry of each size.
func appendOf(index, term, commit uint64, sizes ...int) *raftpb.Message {
	m := &raftpb.Message{Index: &index, LogTerm: new(uint64(1)), Commit: &commit}
	for i, size := range sizes {
		m.Entries = append(m.Entries, &raftpb.Entry{Index: new(index + uint64(i) + 1), Term: &term, Data: make([]byte, size)})
	}
	return m
}

// replicate passes an append of member 2 in term 1.
func (s *scripted) replicate(index, commit uint64, sizes ...int) {
	s.receive(raftpb.MsgApp, 2, 1, appendOf(index, 1, commit, sizes...))
}

// receiveSnapshot passes a snapshot of member 2 in term 1.
func (s *scripted) receiveSnapshot(index uint64) {
	s.receive(raftpb.MsgSnap, 2, 1, &raftpb.Message{Snapshot: snapshotWith(index, 1, 2, 3)})
}

func (s *scripted) acknowledge(from, index uint64) {
	s.receive(raftpb.MsgAppResp, from, 2, &raftpb.Message{Index: &index})
}

func (s *scripted) submit(p Proposal) {
	s.w.ExpectWithOffset(1, s.Propose(p)).To(Succeed())
	synctest.Wait()
}

// describe returns the type of a message, and those of its main fields that are not zero.
func describe(m *raftpb.Message) string {
	text := strings.TrimPrefix(m.GetType().String(), "Msg")
	for i, value := range []uint64{m.GetIndex(), uint64(len(m.GetEntries())), m.GetCommit()} {
		if value != 0 {
			text += fmt.Sprintf(" %s=%d", []string{"index", "entries", "commit"}[i], value)
		}
	}
	if m.GetReject() {
		text += " reject"
	}
	return text
}

// sentTo describes the messages to a member since the last call, without heartbeats. It discards all others.
func (s *scripted) sentTo(id uint64) (list []string) {
	for _, m := range s.sent.take() {
		if m.GetTo() == id && m.GetType() != raftpb.MsgHeartbeat {
			list = append(list, describe(m))
		}
	}
	return list
}

// expectSent checks sentTo(2).
func (s *scripted) expectSent(why string, want ...string) {
	s.w.THelper()
	s.w.Expect(s.sentTo(2)).To(HaveExactElements(want), why)
}

func (s *scripted) logged(text string) int { return s.logs.FilterMessageSnippet(text).Len() }
