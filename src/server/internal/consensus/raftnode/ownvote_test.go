package raftnode

import (
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

func TestEachRoundOfPreVotesWaitsForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted(t)
		held := func() int { return call(s.Node, func(c *core) int { return len(c.ownVote.held) }) }
		s.Campaign()
		s.forget()
		s.disk.shut()
		s.Campaign()
		for _, from := range []uint64{2, 3, 2, 3} {
			s.receive(raftpb.MsgPreVoteResp, from, 2, &raftpb.Message{})
		}
		s.expectSent("its own pre-vote waits", "PreVote index=10")
		s.w.Expect(held()).To(Equal(2), "one from each voter")
		s.disk.open()
		s.expectSent("its own pre-vote has arrived", "Vote index=10")
		s.w.Expect(held()).To(BeZero())
	})
}
