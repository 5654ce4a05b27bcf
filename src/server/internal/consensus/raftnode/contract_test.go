package raftnode

import (
	"math"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"
)

// The tests in this file run raft without a Node. Each states something that this package relies on and raft does not promise.

// TestRaftVersion fails when raft changes. Before you update the version here, compare the new one with the table in CONTRIBUTING.md,
// under "Upgrade bbolt, raft, gRPC or Go".
func TestRaftVersion(t *testing.T) {
	const module, reviewed = "go.etcd.io/raft/v3", "v3.7.0"
	isReviewed := func(m *debug.Module) bool { return m.Path == module && m.Version == reviewed }
	if info, ok := debug.ReadBuildInfo(); ok && slices.ContainsFunc(info.Deps, isReviewed) {
		return
	}
	// Test binaries may lack the list of modules.
	mod, err := os.ReadFile("../../../go.mod")
	if err != nil {
		t.Skip("neither the binary nor go.mod has the version of raft")
	}
	if !strings.Contains(string(mod), module+" "+reviewed+"\n") {
		t.Fatalf("this package was written for raft %s; review it against the new version", reviewed)
	}
}

// bareRaft is voter 1 of three. It starts as a follower in term 1, from a snapshot at bareIndex.
type bareRaft struct {
	*raft.RawNode
	w       *WithT
	storage *raft.MemoryStorage
}

const bareIndex = 10

func snapshotWith(index uint64, voters ...uint64) *raftpb.Snapshot {
	meta := &raftpb.SnapshotMetadata{Index: new(index), Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: voters}}
	return &raftpb.Snapshot{Metadata: meta}
}

func newBareRaft(t *testing.T) bareRaft {
	t.Helper()
	w := NewWithT(t)
	storage := storageWith(w, 1, 2, 3)
	raw, err := raft.NewRawNode(&raft.Config{
		ID: 1, ElectionTick: 10, HeartbeatTick: 1, Storage: storage, Applied: bareIndex, AsyncStorageWrites: true, PreVote: true,
		MaxSizePerMsg: math.MaxUint64, MaxInflightMsgs: maxInflightMessages, Logger: raftLogger{zap.NewNop().Sugar()},
	})
	w.Expect(err).NotTo(HaveOccurred())
	return bareRaft{raw, w, storage}
}

// newBareLeader returns the leader of term 2. Its first entry follows bareIndex, and nobody has acknowledged it.
func newBareLeader(t *testing.T) bareRaft {
	t.Helper()
	r := newBareRaft(t)
	r.w.Expect(r.Campaign()).To(Succeed())
	for _, vote := range []raftpb.MessageType{raftpb.MsgPreVoteResp, raftpb.MsgVoteResp} {
		r.receive(vote, 1, 2, &raftpb.Message{})
		r.receive(vote, 2, 2, &raftpb.Message{})
	}
	r.w.Expect(r.BasicStatus().RaftState).To(Equal(raft.StateLeader))
	return r
}

// output is what raft has asked for.
type output struct {
	sent      []*raftpb.Message // at once
	afterSync []*raftpb.Message // other than MsgStorageAppendResp
	toApply   []*raftpb.Entry
}

// drain handles each Ready as Node.store does, on a disk that never syncs.
func (r bareRaft) drain() (out output) {
	for r.HasReady() {
		for _, m := range r.Ready().Messages {
			switch m.GetTo() {
			case raft.LocalAppendThread:
				out.afterSync = append(out.afterSync, r.store(m)...)
			case raft.LocalApplyThread:
				out.toApply = append(out.toApply, m.GetEntries()...)
			default:
				out.sent = append(out.sent, m)
			}
		}
	}
	return out
}

func (r bareRaft) store(m *raftpb.Message) (afterSync []*raftpb.Message) {
	if m.GetSnapshot() != nil {
		r.w.Expect(r.storage.ApplySnapshot(m.GetSnapshot())).To(Succeed())
	}
	r.w.Expect(r.storage.Append(m.GetEntries())).To(Succeed())
	for _, response := range m.GetResponses() {
		if response.GetType() == raftpb.MsgStorageAppendResp {
			r.w.Expect(r.Step(response)).To(Succeed())
		} else {
			afterSync = append(afterSync, response)
		}
	}
	return afterSync
}

func (r bareRaft) step(kind raftpb.MessageType, from, term uint64, m *raftpb.Message) {
	r.w.Expect(r.Step(addressed(kind, from, term, m))).To(Succeed())
}

func (r bareRaft) receive(kind raftpb.MessageType, from, term uint64, m *raftpb.Message) output {
	r.step(kind, from, term, m)
	return r.drain()
}

// appendAfter returns the body of an append with one entry of term 1.
func appendAfter(index, commit uint64) *raftpb.Message {
	entry := &raftpb.Entry{Index: new(index + 1), Term: new(uint64(1))}
	return &raftpb.Message{Index: new(index), LogTerm: new(uint64(1)), Entries: []*raftpb.Entry{entry}, Commit: new(commit)}
}

func only(kind raftpb.MessageType) OmegaMatcher {
	return HaveExactElements(WithTransform((*raftpb.Message).GetType, Equal(kind)))
}

func TestRaftNeitherSetsNorReadsCommitInResponses(t *testing.T) {
	follower := newBareRaft(t)
	responses := slices.Concat(
		follower.receive(raftpb.MsgHeartbeat, 2, 1, &raftpb.Message{Commit: new(uint64(bareIndex))}).sent,
		follower.receive(raftpb.MsgApp, 2, 1, appendAfter(bareIndex, bareIndex)).afterSync,
		follower.receive(raftpb.MsgApp, 2, 1, appendAfter(bareIndex+5, bareIndex)).afterSync)
	w := follower.w
	w.Expect(responses).To(HaveLen(3))
	w.Expect(responses).To(HaveEach(WithTransform((*raftpb.Message).GetCommit, BeZero())), "it would be taken for a receipt")

	for _, kind := range []raftpb.MessageType{raftpb.MsgHeartbeatResp, raftpb.MsgAppResp} {
		statusAfter := func(receipt uint64) string {
			r := newBareLeader(t)
			r.receive(raftpb.MsgAppResp, 1, 2, &raftpb.Message{Index: new(uint64(bareIndex + 1))})
			r.receive(kind, 2, 2, &raftpb.Message{Index: new(uint64(bareIndex)), Reject: new(kind == raftpb.MsgAppResp), Commit: new(receipt)})
			s := r.Status()
			w.Expect(s.HardState.GetCommit()).To(BeEquivalentTo(bareIndex))
			return new(s.Progress[2]).String()
		}
		w.Expect(statusAfter(bareIndex+1)).To(Equal(statusAfter(0)), "after a %v", kind)
	}
}

func TestRaftRejectsAnAppendAfterTheSync(t *testing.T) {
	r := newBareRaft(t)
	out := r.receive(raftpb.MsgApp, 2, 1, appendAfter(bareIndex+5, bareIndex))
	r.w.Expect(out.sent).To(BeEmpty())
	r.w.Expect(out.afterSync).To(only(raftpb.MsgAppResp))
	r.w.Expect(out.afterSync[0].GetReject()).To(BeTrue())
}

// A feed sends entries while raft probes, and package snapshotter while raft waits for a snapshot.
func TestRaftAcceptsAcknowledgementsOfEntriesThatItDidNotSend(t *testing.T) {
	for _, state := range []tracker.StateType{tracker.StateProbe, tracker.StateSnapshot} {
		r := newBareLeader(t)
		if state == tracker.StateSnapshot {
			r.askForSnapshot()
		}
		r.w.Expect(r.Propose([]byte("unsent"))).To(Succeed())
		r.w.Expect(r.drain().sent).To(BeEmpty())
		r.w.Expect(r.Status().Progress[2].State).To(Equal(state))
		r.receive(raftpb.MsgAppResp, 2, 2, &raftpb.Message{Index: new(uint64(bareIndex + 2))})
		p := r.Status().Progress[2]
		r.w.Expect(p.State).To(Equal(tracker.StateReplicate))
		r.w.Expect([]uint64{p.Match, p.Next}).To(Equal([]uint64{bareIndex + 2, bareIndex + 3}))
	}
}

// askForSnapshot shows a new leader that follower 2 has an empty log.
func (r bareRaft) askForSnapshot() {
	out := r.receive(raftpb.MsgAppResp, 2, 2, &raftpb.Message{Index: new(uint64(bareIndex)), Reject: new(true)})
	r.w.Expect(out.sent).To(only(raftpb.MsgSnap))
}

// A feed reports a snapshot that it replaces as failed. A follower that holds one drops the appends that follow it.
func TestRaftRetriesOncePerHeartbeatAfterASnapshot(t *testing.T) {
	for status, retry := range map[raft.SnapshotStatus]raftpb.MessageType{
		raft.SnapshotFailure: raftpb.MsgSnap, raft.SnapshotFinish: raftpb.MsgApp,
	} {
		r := newBareLeader(t)
		r.askForSnapshot()
		for range 3 {
			r.ReportSnapshot(2, status)
			r.w.Expect(r.drain().sent).To(BeEmpty())
			sent := r.receive(raftpb.MsgHeartbeatResp, 2, 2, &raftpb.Message{}).sent
			r.w.Expect(sent).To(only(retry))
			if retry == raftpb.MsgApp {
				r.w.Expect(sent[0].GetIndex()).To(BeEquivalentTo(bareIndex))
			}
		}
	}
}

func TestRaftTakesAStorageResponseForNoAcknowledgement(t *testing.T) {
	follower := newBareRaft(t)
	w := follower.w
	out := follower.receive(raftpb.MsgApp, 2, 1, appendAfter(bareIndex, bareIndex+1))
	w.Expect(out.toApply).To(HaveLen(1))
	w.Expect(out.sent).To(BeEmpty())
	w.Expect(out.afterSync).To(only(raftpb.MsgAppResp))

	leader := newBareLeader(t)
	w.Expect(leader.Propose([]byte("unsynced"))).To(Succeed())
	own := leader.drain().afterSync
	w.Expect(own).To(only(raftpb.MsgAppResp))
	leader.receive(raftpb.MsgAppResp, 2, 2, &raftpb.Message{Index: new(uint64(bareIndex + 2))})
	w.Expect(leader.BasicStatus().HardState.GetCommit()).To(BeEquivalentTo(bareIndex), "only one of three has synced")
	w.Expect(leader.Step(own[0])).To(Succeed())
	w.Expect(leader.BasicStatus().HardState.GetCommit()).To(BeEquivalentTo(bareIndex + 2))
}

func TestRaftSendsItsOwnVotesThroughTheSync(t *testing.T) {
	r := newBareRaft(t)
	r.w.Expect(r.Campaign()).To(Succeed())
	out := r.drain()
	for _, vote := range []raftpb.MessageType{raftpb.MsgPreVoteResp, raftpb.MsgVoteResp} {
		r.w.Expect(out.afterSync).To(only(vote))
		own := out.afterSync[0]
		r.w.Expect([]uint64{own.GetFrom(), own.GetTo(), own.GetTerm()}).To(Equal([]uint64{1, 1, 2}))
		r.w.Expect(r.Step(own)).To(Succeed())
		out = r.receive(vote, 2, 2, &raftpb.Message{})
	}
}

// Node.confChangePending does not see a change that is committed by the same batch of messages as the snapshot.
func TestRaftRestoresASnapshotInStepAndDropsTheEntriesBeforeIt(t *testing.T) {
	r := newBareRaft(t)
	r.receive(raftpb.MsgApp, 2, 1, appendAfter(bareIndex, bareIndex))
	r.step(raftpb.MsgApp, 2, 1, appendAfter(bareIndex+1, bareIndex+2))
	r.step(raftpb.MsgSnap, 2, 1, &raftpb.Message{Snapshot: snapshotWith(2*bareIndex, 1, 2, 3, 4)})
	r.w.Expect(r.Status().Config.Voters.IDs()).To(HaveLen(4))
	r.w.Expect(r.drain().toApply).To(BeEmpty())
	r.w.Expect(r.BasicStatus().Applied).To(BeEquivalentTo(2 * bareIndex))
}

func TestRaftCountsAnEntryAsAppliedOnlyAfterItsResponse(t *testing.T) {
	r := newBareRaft(t)
	entries := r.receive(raftpb.MsgApp, 2, 1, appendAfter(bareIndex, bareIndex+1)).toApply
	r.w.Expect(r.BasicStatus().Applied).To(BeEquivalentTo(bareIndex))
	r.receive(raftpb.MsgStorageApplyResp, raft.LocalApplyThread, 0, &raftpb.Message{Entries: entries})
	r.w.Expect(r.BasicStatus().Applied).To(BeEquivalentTo(bareIndex + 1))
}
