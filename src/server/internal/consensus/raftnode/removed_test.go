package raftnode

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// remove sends the removal of a member through the log, and waits until that member has applied it.
func (g *group) remove(t *testing.T, id uint64) {
	t.Helper()
	data, err := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(id)})
	if err != nil {
		t.Fatal(err)
	}
	if err := g.nodes[id].Propose(Proposal{Data: data, Type: raftpb.EntryConfChange}); err != nil {
		t.Fatal(err)
	}
	NewWithT(t).Eventually(func() map[uint64]struct{} { return g.nodes[id].Status().Config.Voters.IDs() }, "10s", "1ms").ShouldNot(HaveKey(id))
}

// etcd#22652: a leader that is removed saw one voter, took itself for it, and answered reads with its old commit index, while the others
// went on.
func TestRemovedLeaderAnswersNoReads(t *testing.T) {
	for _, size := range []int{2, 3} {
		synctest.Test(t, func(t *testing.T) {
			w := NewWithT(t)
			g := newGroup(t, size, nil)
			removed := g.settled(t, 0)
			g.remove(t, removed)
			old := g.nodes[removed]
			before := g.reads(removed)
			g.cutOff(removed)
			_, alone := old.CommitAlone()
			w.Expect(alone).To(BeFalse())
			old.ReadIndex([]byte("read"))
			time.Sleep(time.Second)
			w.Expect(g.reads(removed)).To(Equal(before))
			w.Expect(old.Leader()).NotTo(Equal(removed))
		})
	}
}

// A leader that is removed steps down. The others need not wait for an election timeout.
func TestFollowersOfARemovedLeaderElectAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 3, nil)
		removed := g.settled(t, 0)
		time.Sleep(time.Second)
		synctest.Wait()
		began := time.Now()
		g.remove(t, removed)
		leader := g.settled(t, removed)
		if took := time.Since(began); took > 50*time.Millisecond {
			t.Errorf("there was a leader after %v", took)
		}
		if _, ok := g.nodes[leader].Status().Config.Voters.IDs()[removed]; ok {
			t.Error("the removed member still has a vote")
		}
	})
}
