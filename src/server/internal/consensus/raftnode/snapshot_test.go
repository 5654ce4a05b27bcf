package raftnode

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

// Node 4 is added as a learner and promoted. A follower's disk holds back the first change, and its snapshot includes both.
func TestSnapshotDoesNotOvertakeAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		var rejections atomic.Uint64
		g, leader, stalled, _ := newAheadGroup(t, func(m *raftpb.Message) bool {
			if m.GetType() == raftpb.MsgAppResp && m.GetReject() {
				rejections.Add(1)
			}
			return false
		})
		g.disks[stalled].delay.Store(int64(time.Second))
		added := g.proposeChange(t, leader, raftpb.ConfChangeAddLearnerNode, 4)
		w.Eventually(g.nodes[stalled].Commit).Should(Equal(added))
		g.cutOff(stalled) // the test plays its leader from here on

		index, term := added+10, g.nodes[leader].Term()
		from := func(kind raftpb.MessageType) *raftpb.Message {
			return &raftpb.Message{Type: &kind, From: &leader, To: &stalled, Term: &term}
		}
		snapshot, probe := from(raftpb.MsgSnap), from(raftpb.MsgApp)
		snapshot.Snapshot = &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
			Index: &index, Term: &term, ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3, 4}},
		}}
		probe.Index, probe.LogTerm = &index, &term
		// A leader probes at the index of raft's snapshot, which is often older than the database that it has sent.
		olderProbe := from(raftpb.MsgApp)
		olderProbe.Index, olderProbe.LogTerm = new(index-5), &term
		g.nodes[stalled].Step(snapshot)
		g.nodes[stalled].Step(probe)
		g.nodes[stalled].Step(olderProbe)
		g.disks[stalled].delay.Store(0)

		time.Sleep(3 * time.Second)
		status := g.nodes[stalled].Status()
		w.Expect(status.Applied).To(BeNumerically(">=", index))
		w.Expect(status.Config.Voters[0].Slice()).To(Equal([]uint64{1, 2, 3, 4}))
		w.Expect(rejections.Load()).To(BeZero(), "a rejection makes the leader send its database again")
	})
}

func TestSnapshotWaitsForAChangeFromBeforeTheRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t, withChangeInTheLog(11))
		s.receiveSnapshot(20)
		s.expectSent("the change is not applied")
		s.machine.open()
		s.sleep(tick)
		s.expectSent("the change is applied", "AppResp index=20")
		s.replicate(20, 20, 1)
		s.expectSent("the log continues after the snapshot", "AppResp index=21")
	})
}
