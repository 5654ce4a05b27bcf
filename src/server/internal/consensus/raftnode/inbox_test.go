package raftnode

import (
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

func TestOnlyForwardedProposalsFreeTheirCapacity(t *testing.T) {
	w, in := NewWithT(t), &inbox{maxForwardedBytes: 1}
	own, forwarded := Proposal{Data: []byte("x")}, Proposal{Data: []byte("x"), Owner: deadlineOwner{}}
	w.Expect([]bool{in.reserve(forwarded), in.reserve(own)}).To(HaveEach(true))
	in.unreserve([]Proposal{own})
	w.Expect(in.reserve(forwarded)).To(BeFalse())
	in.unreserve([]Proposal{forwarded})
	w.Expect(in.reserve(forwarded)).To(BeTrue())
}

// A buffer that kept its last items would hold entries that no limit counts.
func TestReusedBuffersKeepNothingAlive(t *testing.T) {
	w, in := NewWithT(t), new(inbox)
	in.addMessages(&raftpb.Message{})
	in.addRead([]byte("x"))
	in.addCall(func(*core) {})
	w.Expect(in.addProposal(Proposal{Data: []byte("x")})).To(BeTrue())
	b := in.take()
	in.release(b)
	w.Expect([]any{b.messages[:1][0], b.proposals[:1][0], b.reads[:1][0], b.calls[:1][0]}).To(HaveEach(BeZero()))

	var applies queue[applyWork]
	applies.init()
	applies.push(applyWork{})
	applied := []applyWork{{message: &raftpb.Message{}}}
	applies.takeAll(applied)
	w.Expect(applied).To(HaveEach(BeZero()))

	var appends appendQueue
	appends.init(0)
	appends.push(workOf(1, minStepBytes))
	appends.push(workOf(2, minStepBytes))
	written, _ := appends.take(nil, minStepBytes)
	appends.written()
	appends.take(written, minStepBytes)
	w.Expect(written[:2]).To(HaveEach(BeZero()))
}

func TestCoreKeepsNoMessageThatItHasHandled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newEstablishedLeader(t)
		s.receipt(11)
		s.ReadIndex([]byte("token"))
		synctest.Wait()
		for _, buffer := range call(s.Node, func(c *core) [][]*raftpb.Message { return [][]*raftpb.Message{c.receipts, c.reads} }) {
			s.w.Expect(buffer).To(BeEmpty())
			s.w.Expect(buffer[:cap(buffer)]).To(HaveEach(BeNil()))
		}
	})
}
