package raftnode

import (
	"testing"

	. "github.com/onsi/gomega"
)

// What makes room gets in where nothing else does, and goes first.
func TestUrgentProposals(t *testing.T) {
	w := NewWithT(t)
	in := &inbox{wake: make(chan struct{}, 1)}
	large := Proposal{Data: make([]byte, maxPendingProposalBytes)}
	w.Expect(in.addProposal(large)).Error().NotTo(HaveOccurred())
	w.Expect(in.addProposal(Proposal{Data: []byte("x")})).Error().To(MatchError(ErrTooManyProposals))
	w.Expect(in.addProposal(Proposal{Data: []byte("x"), Urgent: true})).Error().NotTo(HaveOccurred())
	in.unreserve([]Proposal{large})
	for range maxPendingProposals - 1 {
		w.Expect(in.addProposal(Proposal{})).Error().NotTo(HaveOccurred())
	}
	w.Expect(in.addProposal(Proposal{})).Error().To(MatchError(ErrTooManyProposals))
	for range maxPendingProposals {
		w.Expect(in.addProposal(Proposal{Urgent: true})).Error().NotTo(HaveOccurred())
	}
	w.Expect(in.addProposal(Proposal{Urgent: true})).Error().To(MatchError(ErrTooManyProposals))

	var order []string
	for _, p := range urgentFirst([]Proposal{{Data: []byte("a")}, {Data: []byte("b"), Urgent: true}, {Data: []byte("c")}, {Data: []byte("d"), Urgent: true}}) {
		order = append(order, string(p.Data))
	}
	w.Expect(order).To(Equal([]string{"b", "d", "a", "c"}))
}
