package raftnode

import (
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// fixedGuard has one role, and allows no messages from member 3.
type fixedGuard struct {
	role      Role
	appending func()
}

func (g fixedGuard) Role() Role                  { return g.role }
func (fixedGuard) Allows(m *raftpb.Message) bool { return m.GetFrom() != 3 }

func (g fixedGuard) Appending(*raftpb.Message) {
	if g.appending != nil {
		g.appending()
	}
}

func withGuard(g Guard) func(*scripted) { return func(s *scripted) { s.config.Guard = g } }

func TestOnlyAVoterCampaigns(t *testing.T) {
	for _, role := range []Role{Voter, Follower, Fenced} {
		synctest.Test(t, func(t *testing.T) {
			s := newScripted(t, withGuard(fixedGuard{role: role}))
			s.Campaign()
			s.w.Expect(len(s.sentTo(2)) > 0).To(Equal(role == Voter), "role %d, on request", role)
			s.sleep(20 * tick)
			s.w.Expect(len(s.sentTo(2)) > 0).To(Equal(role == Voter), "role %d, at the election timeout", role)
		})
	}
}

func TestFencedNodeForgetsItsLeaderAfterTheFirstElectionTimeout(t *testing.T) {
	for role, want := range map[Role]uint64{Voter: 2, Follower: 2, Fenced: raft.None} {
		synctest.Test(t, func(t *testing.T) {
			s := newFollower(t, withGuard(fixedGuard{role: role}))
			s.sleep(9 * tick)
			s.w.Expect(s.Leader()).To(BeEquivalentTo(2), "role %d", role)
			s.heartbeat(10)
			s.sleep(tick)
			s.w.Expect(s.Leader()).To(Equal(want), "role %d", role)
		})
	}
}

func TestGuardKeepsMessagesFromRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t, withGuard(fixedGuard{}))
		s.receive(raftpb.MsgHeartbeat, 3, 2, &raftpb.Message{})
		s.w.Expect([]uint64{s.Leader(), s.Term()}).To(Equal([]uint64{2, 1}))
	})
}
