package fence

import (
	"io"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/lineage"
)

// The member is in term 3, and its log ends at index 2 of term 2. Member 2 has the same log, and sends each kind of message.
func TestMessagesThatReachRaft(t *testing.T) {
	const (
		follows  = "Heartbeat App Snap AppResp"
		votes    = "PreVote Vote "
		campaign = "PreVoteResp VoteResp TimeoutNow "
	)
	votedUpTo := func(term uint64) func(*member) { return func(m *member) { m.state.VotedUpTo = term } }
	asking := func(leader, term uint64) func(*member) {
		return func(m *member) { m.state.Rejoining, m.rejoin = true, &request{Leader: leader, Term: term, Index: 2} }
	}
	for name, c := range map[string]struct {
		prepare func(*member)
		term    uint64
		role    raftnode.Role
		allowed string
	}{
		"a voter":                  {func(*member) {}, 3, raftnode.Voter, votes + campaign + follows},
		"before its peers respond": {func(m *member) { m.settled = false }, 3, raftnode.Follower, follows},
		"while health denies it":   {func(m *member) { m.Health.Set(health.Rejoining, io.EOF) }, 3, raftnode.Follower, follows},
		"with a conflict":          {func(m *member) { asking(2, 3)(m); m.state.Conflict = "evidence" }, 3, raftnode.Fenced, ""},
		"resuming":                 {func(m *member) { m.state.Directory.Resumed.Floor.Term = 3 }, 3, raftnode.Voter, follows},
		"a void vote":              {func(m *member) { m.voidUpTo = 3 }, 3, raftnode.Voter, votes + "PreVoteResp TimeoutNow " + follows},
		"the term of its rejoin":   {votedUpTo(3), 3, raftnode.Voter, "PreVote PreVoteResp TimeoutNow " + follows},
		"a term before its rejoin": {votedUpTo(4), 3, raftnode.Voter, "PreVote PreVoteResp TimeoutNow AppResp"},
		"one that raft rejects":    {votedUpTo(4), 2, raftnode.Voter, "PreVote PreVoteResp TimeoutNow " + follows},
		"lost":                     {func(m *member) { m.lose(lineage.ErrRolledBack) }, 3, raftnode.Fenced, ""},
		"asking for a snapshot":    {asking(2, 3), 3, raftnode.Fenced, "Snap"},
		"asking another member":    {asking(3, 3), 3, raftnode.Fenced, ""},
		"asking in a later term":   {asking(2, 4), 3, raftnode.Fenced, ""},
		"asking a deposed leader":  {asking(2, 2), 2, raftnode.Fenced, "Heartbeat"},
	} {
		var allowed []string
		for kind := range strings.FieldsSeq(votes + campaign + follows) {
			m := start(t, 1, nil, 1, 2)
			m.term = 3
			c.prepare(m)
			NewWithT(t).Expect(m.Role()).To(Equal(c.role), name)
			sent := snapshot(2, 2, 2)
			sent.Type = raftpb.MessageType(raftpb.MessageType_value["Msg"+kind]).Enum()
			sent.Term, sent.LogTerm, sent.Index = new(c.term), new(uint64(2)), new(uint64(2))
			if m.Allows(sent) {
				allowed = append(allowed, kind)
			}
		}
		NewWithT(t).Expect(strings.Join(allowed, " ")).To(Equal(c.allowed), name)
	}
}

func TestSnapshotBringsTheHistoryOfItsSender(t *testing.T) {
	w := NewWithT(t)
	origin := lineage.Origin{Revision: 7}
	blank, leader := start(t, 1, nil, 1), start(t, 2, nil, 1, 2, 3, 3)
	leader.state.History.Origin = origin
	leader.tell(t, blank)
	blank.state.Rejoining = false
	w.Expect(blank.Allows(snapshot(2, 3, 4))).To(BeTrue())
	blank.Appending(snapshot(2, 3, 4))
	w.Expect(blank.state.History.Origin).To(Equal(origin))
	w.Expect(blank.state.History.Spans).To(Equal(leader.state.History.Spans))

	leader.Appending(snapshot(3, 4, 9))
	w.Expect(leader.state.History.Origin).To(Equal(origin), "a member with data keeps its origin")
}

func TestOnlyANewTermOrAResumeMakesEntriesUrgent(t *testing.T) {
	w, m := NewWithT(t), start(t, 1, nil, 1, 2)
	m.peer(2)
	appending := func(term uint64) string {
		return m.signals(func() { m.Appending(message(raftpb.MsgStorageAppend, 0, term)) })
	}
	w.Expect(appending(2)).To(BeEmpty())
	w.Expect(appending(3)).To(Equal("exchange"))
	m.state.Directory.Resumed.Floor.Term = 3
	w.Expect(appending(3)).To(Equal("run"))
}
