package raftnode

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

// transferee returns the target of the transfer in progress. Proposals wait while there is one.
func (s *scripted) transferee() uint64 { return s.Status().LeadTransferee }

func TestYieldChoosesACandidateThatHasCaughtUp(t *testing.T) {
	for name, c := range map[string]struct {
		term       uint64
		candidates []uint64
		want       uint64
	}{
		"one of two has the committed entry": {term: 2, candidates: []uint64{2, 3}, want: 3},
		"the only candidate lags":            {term: 2, candidates: []uint64{2}},
		"the candidate is no member":         {term: 2, candidates: []uint64{9}},
		"the decision is of an earlier term": {term: 1, candidates: []uint64{3}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newEstablishedLeader(t)
			s.w.Expect(s.Propose(Proposal{Data: []byte("x")})).To(Succeed())
			synctest.Wait()
			s.acknowledge(3, 12)
			s.w.Expect(s.Yield(c.term, Late, c.candidates)).To(Equal(c.want), name)
			s.w.Expect(s.transferee()).To(Equal(c.want), name)
		})
	}
}

func TestSuccessorThatDoesNotTakeOverHoldsProposalsOnlyBriefly(t *testing.T) {
	for name, c := range map[string]struct {
		lacksEntry bool
		heldTicks  time.Duration
	}{
		"it does not catch up": {lacksEntry: true, heldTicks: yieldTicks},
		"it does not campaign": {heldTicks: 6},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newEstablishedLeader(t)
			if c.lacksEntry {
				s.w.Expect(s.Propose(Proposal{Data: []byte("uncommitted")})).To(Succeed())
				synctest.Wait()
			}
			last := s.Synced()
			s.w.Expect(s.Yield(2, Late, []uint64{2})).To(BeEquivalentTo(2), name)
			s.w.Expect(s.Propose(Proposal{Data: []byte("held")})).To(Succeed())
			s.sleep(c.heldTicks * tick)
			s.w.Expect(s.Synced()).To(Equal(last), name)
			s.sleep(tick)
			s.w.Expect(s.Synced()).To(Equal(last+1), name)
			s.w.Expect(s.Leader()).To(BeEquivalentTo(1))
			s.w.Expect(s.LastHandover()).To(BeZero())
		})
	}
}

func TestHandoverIsCountedOnceItHasEndedTheTerm(t *testing.T) {
	for reason, begin := range map[Reason]func(*scripted){
		Late:  func(s *scripted) { s.Yield(2, Late, []uint64{2}) },
		Unfit: func(s *scripted) { s.SetUnfit(true) },
		0:     func(s *scripted) { s.TransferLeader(2) }, // an operator's
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newEstablishedLeader(t)
			begin(s)
			s.sleep(tick)
			s.w.Expect(s.LastHandover()).To(BeZero())
			s.receive(raftpb.MsgHeartbeat, 2, 3, &raftpb.Message{})
			s.w.Expect(s.LastHandover() == 2).To(Equal(reason != 0))
			for _, r := range Reasons {
				s.w.Expect(s.Meter().Handovers(r) == 1).To(Equal(r == reason), r.String())
			}
		})
	}
}

func TestOperatorsTransferAfterAYieldIsNeitherAbortedNorCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newEstablishedLeader(t)
		s.w.Expect(s.Yield(2, Late, []uint64{2})).To(BeEquivalentTo(2))
		s.sleep(7 * tick)
		s.w.Expect(s.transferee()).To(BeZero())
		s.TransferLeader(2)
		s.sleep(tick)
		s.w.Expect(s.transferee()).To(BeEquivalentTo(2))
		s.receive(raftpb.MsgHeartbeat, 2, 3, &raftpb.Message{})
		s.w.Expect(s.LastHandover()).To(BeZero())
	})
}

func TestSilenceOfAFollowerCountsFromItsLastResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newEstablishedLeader(t)
		for range 8 {
			s.sleep(tick)
			s.receive(raftpb.MsgHeartbeatResp, 2, 2, &raftpb.Message{})
		}
		s.w.Expect(s.Silence(2)).To(BeZero())
		s.w.Expect(s.Silence(3)).To(Equal(6 * tick))
	})
}

func TestDeferringNodeVotesButDoesNotCampaign(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		s.SetDeferring(true)
		s.sleep(5 * s.electionTimeout())
		s.w.Expect(s.sentTo(3)).To(BeEmpty())
		s.receive(raftpb.MsgPreVote, 3, 2, &raftpb.Message{Index: new(uint64(bareIndex)), LogTerm: new(uint64(1))})
		s.w.Expect(s.sentTo(3)).To(HaveLen(1))
		s.SetDeferring(false)
		s.sleep(2 * s.electionTimeout())
		s.w.Expect(s.sentTo(3)).NotTo(BeEmpty())
	})
}
