package raftnode

import (
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

func TestACommitIsNotAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, g := NewWithT(t), newWire(t, 2)
		w.Expect(g.nodes[g.leaderID].Propose(Proposal{Data: []byte("x")})).To(Succeed())
		sent, _ := g.take(nil)
		w.Expect(sent).To(HaveExactElements(raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgApp))
		w.Expect(g.logs[g.followerID].list()).To(HaveExactElements("x"))
	})
}

func TestALostAcknowledgementIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, g := NewWithT(t), newWire(t, 3)
		leader := g.nodes[g.leaderID]
		g.take(func(m *raftpb.Message) bool { return m.GetFrom() == g.followerID })
		w.Expect(leader.Propose(Proposal{Data: []byte("x")})).To(Succeed())
		g.take(nil)
		match := func() uint64 { return leader.Status().Progress[g.followerID].Match }
		w.Expect(match()).To(BeNumerically("<", leader.Commit()))
		w.Eventually(match, "1s").Should(Equal(leader.Commit()))
	})
}

func TestFirstAppendOfANewLeaderIsAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		s.replicate(10, 10, 1)
		s.forget()
		s.receive(raftpb.MsgApp, 2, 2, appendOf(11, 2, 11))
		s.expectSent("it changes only the hard state, but the term is new", "AppResp index=11")
	})
}
