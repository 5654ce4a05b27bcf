package fence

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// rejoiner returns a lost member 5 with the given log, and three of its four peers. The first one leads term 2, which ends at index 4.
func rejoiner(t *testing.T, terms ...uint64) (m *member, quorum []*member) {
	t.Helper()
	m = start(t, 5, nil, terms...)
	for id := range uint64(3) {
		peer := start(t, id+1, nil, 1, 2, 2, 2)
		peer.state.Peers[5] = lineage.NewDirectory(0)
		quorum = append(quorum, peer)
	}
	quorum[0].leads(2, 0, m)
	for _, peer := range quorum {
		peer.tell(t, m)
	}
	return m, quorum
}

func TestEachStepOfARejoinIsSavedAndReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		m, quorum := rejoiner(t, 1)
		advance := func() string { return m.signals(func() { w.Expect(m.advanceRejoin(five)).To(Succeed()) }) }
		w.Expect(m.CatchingUp()).To(BeFalse())
		w.Expect(advance()).To(Equal("edit exchange"))
		w.Expect(m.CatchingUp()).To(BeTrue())
		w.Expect(m.describeRejoin()).To(HavePrefix("It is receiving a snapshot"))
		w.Expect(advance()).To(BeEmpty(), "the peers do not know the new incarnation")

		m.exchangeWith(t, quorum...)
		w.Expect(advance()).To(Equal("exchange"))
		first := *m.rejoin
		w.Expect(first).To(Equal(request{ID: first.ID, Leader: 1, Term: 2, Index: 4}))
		w.Expect(advance()).To(BeEmpty(), "one request per term")

		quorum = append(quorum[1:], start(t, 4, nil, 1, 2, 2, 2)) // member 1 does not know that it is deposed
		for _, peer := range quorum {
			peer.Appending(message(raftpb.MsgStorageAppend, 0, 3))
		}
		quorum[0].leads(3, 0, m)
		m.exchangeWith(t, quorum...)
		w.Expect(advance()).To(Equal("exchange"))
		w.Expect(*m.rejoin).To(Equal(request{ID: m.rejoin.ID, Leader: 2, Term: 3, Index: 4}))

		arrived := snapshot(2, 2, 4)
		w.Expect(m.Allows(arrived)).To(BeFalse(), "it is of an earlier term")
		arrived.Term = new(uint64(3))
		w.Expect(m.signals(func() { w.Expect(m.Allows(arrived)).To(BeTrue()) })).To(Equal("run"))
		m.Applied.Advance(4)
		w.Expect(advance()).To(BeEmpty(), "the snapshot is not in the log")
		m.Appending(arrived)
		m.synced = 3
		w.Expect(advance()).To(BeEmpty(), "the snapshot is not synced")
		time.Sleep(time.Minute)
		w.Expect(m.describeRejoin()).To(HavePrefix("It is receiving a snapshot"), "it no longer needs the leader")
		m.synced = 4
		w.Expect(advance()).To(Equal("edit exchange run waiters"))
		w.Expect([]any{m.Role(), m.state.VotedUpTo, m.CatchingUp(), m.restoring}).To(Equal([]any{raftnode.Voter, uint64(3), false, false}))
	})
}

func TestNewIncarnationNeedsALeaderWithAQuorum(t *testing.T) {
	const receiving = "It is receiving a snapshot"
	for name, c := range map[string]struct {
		change func(m *member, leader, follower *report)
		advice string
	}{
		"three of five": {func(*member, *report, *report) {}, receiving},
		"two of three, with two learners": {func(_ *member, leader, _ *report) {
			leader.Members[2].IsLearner, leader.Members[3].IsLearner = true, true
		}, receiving},
		"two of four":                 {func(_ *member, leader, _ *report) { leader.Members[2].IsLearner = true }, noQuorumAdvice},
		"a follower in another term":  {func(_ *member, _, follower *report) { follower.Term++ }, noQuorumAdvice},
		"a follower that rejoins too": {func(_ *member, _, follower *report) { follower.Rejoining = true }, noQuorumAdvice},
		"a leader that removed it":    {func(_ *member, leader, _ *report) { leader.Members = leader.Members[:4] }, noQuorumAdvice},
		"a conflict":                  {func(m *member, _, _ *report) { m.state.Conflict = "evidence" }, noQuorumAdvice},
		"a disputed hash":             {func(_ *member, _, follower *report) { follower.Disputed = true }, "It cannot copy the data"},
		"a leader that cannot call it": {
			func(_ *member, leader, _ *report) { leader.Reached = 0 }, "It is waiting for the leader to connect to it at http://peer",
		},
	} {
		inBubble(t, name, func(t *testing.T, w *WithT) {
			m, _ := rejoiner(t, 1)
			c.change(m, m.peers[1].report, m.peers[2].report)
			w.Expect(m.advanceRejoin(five)).To(Succeed())
			w.Expect(m.state.Directory.Lost).To(Equal(c.advice != receiving))
			w.Expect(m.describeRejoin()).To(HavePrefix(c.advice))
		})
	}
}

func TestRejoinNeedsTheVolumeThatThePeersSawLast(t *testing.T) {
	root, volume := lineage.Volumes{Data: "/"}, lineage.Volumes{Data: "/var/lib/etcd"}
	for name, c := range map[string]struct {
		earlier, last, now lineage.Volumes
		refused            bool
	}{
		"not mounted":                    {earlier: volume, last: volume, now: root, refused: true},
		"added lately, and not mounted":  {earlier: root, last: volume, now: root, refused: true},
		"replaced":                       {earlier: volume, last: volume, now: volume},
		"moved off the volume before":    {earlier: volume, last: root, now: root},
		"the peers run an older release": {now: root},
	} {
		inBubble(t, name, func(t *testing.T, w *WithT) {
			m, _ := rejoiner(t, 1)
			earlier := lineage.NewDirectory(0)
			last := earlier.Restarted(0)
			earlier.Volumes, last.Volumes, m.state.Directory.Volumes = c.earlier, c.last, c.now
			m.peers[1].report.Peers[5], m.peers[2].report.Peers[5], m.peers[3].report.Peers[5] = earlier, last, earlier
			err := m.advanceRejoin(five)
			w.Expect(err != nil).To(Equal(c.refused), "error: %v", err)
			w.Expect(m.CatchingUp()).To(Equal(!c.refused))
		})
	}
}

func TestNewIncarnationSupersedesAllKnownOnes(t *testing.T) {
	for name, terms := range map[string][]uint64{"emptied": {1}, "rolled back": {1, 2}} {
		inBubble(t, name, func(t *testing.T, w *WithT) {
			m, _ := rejoiner(t, terms...)
			m.state.Peers[4] = lineage.NewDirectory(0)
			m.peers[2].report.Peers[5] = lineage.Directory{Incarnation: 6}
			w.Expect(m.advanceRejoin(five)).To(Succeed())
			w.Expect(m.state.Directory.Incarnation).To(BeEquivalentTo(7))
			w.Expect(len(m.state.Peers) == 0).To(Equal(name == "emptied"), "only a member without data may have met another history")
		})
	}
}

func TestMemberThatMayNotRejoinExitsWithAdvice(t *testing.T) {
	w := NewWithT(t)
	emptied, _ := rejoiner(t, 1)
	rolledBack, _ := rejoiner(t, 1, 2)
	emptied.options, rolledBack.options = Options{}, Options{DataDir: "/data"}
	w.Expect(emptied.advanceRejoin(five)).To(And(
		MatchError(&errs.AlreadyBootstrappedError{ID: 5}), MatchError(HaveSuffix("because --auto-rejoin is off"))))
	w.Expect(rolledBack.advanceRejoin(five)).To(And(MatchError(lineage.ErrRolledBack), MatchError(ContainSubstring("move /data aside"))))
}

// transfers is a leader that member 2 has asked for a snapshot at index 2.
type transfers struct {
	*member
	asking  *member
	readErr error
	sent    []*raftpb.Message
}

func (l *transfers) Wait(context.Context) error { return l.readErr }

func askForSnapshot(t *testing.T) *transfers {
	t.Helper()
	l := &transfers{member: start(t, 1, nil, 1, 2), asking: start(t, 2, nil, 1, 2)}
	l.Reads, l.SendSnapshot = l, func(m *raftpb.Message) { l.sent = append(l.sent, m) }
	l.leads(2, 0, l.asking)
	l.Applied.Advance(2)
	l.asking.rejoin = &request{ID: 7, Leader: 1, Term: 2, Index: 2}
	l.asking.tell(t, l.member)
	return l
}

// serveRequests returns the snapshots that the leader sends now.
func (l *transfers) serveRequests() []*raftpb.Message {
	l.sent = nil
	l.mu.Lock()
	l.serveRejoins()
	l.mu.Unlock()
	l.Stopper.Wait()
	return l.sent
}

func TestRequestIsServedAgainOnlyAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, l := NewWithT(t), askForSnapshot(t)
		want := message(raftpb.MsgSnap, 1, 2)
		want.To = new(uint64(2))
		w.Expect(l.serveRequests()).To(Equal([]*raftpb.Message{want}))
		w.Expect(l.logged()).To(HaveExactElements("sending a snapshot to a member that lost its data"))
		l.SnapshotSent(2, true)
		l.SnapshotSent(3, false)
		l.asking.tell(t, l.member)
		w.Expect(l.serveRequests()).To(BeEmpty())

		l.SnapshotSent(2, false)
		w.Expect(l.serveRequests()).To(BeEmpty(), "the member may be down")
		l.asking.tell(t, l.member)
		w.Expect(l.serveRequests()).To(HaveLen(1))
	})
}

func TestOnlyTheConfirmedLeaderOfTheTermSendsASnapshot(t *testing.T) {
	for name, change := range map[string]func(*transfers){
		"a request to another member": func(l *transfers) { l.peers[2].report.Rejoin.Leader = 3 },
		"a request of another term":   func(l *transfers) { l.peers[2].report.Rejoin.Term = 1 },
		"an old request":              func(*transfers) { time.Sleep(time.Minute) },
		"a process that is excluded":  func(l *transfers) { l.peers[2].dismiss() },
		"no quorum":                   func(l *transfers) { l.readErr = io.EOF },
		"the index is not applied":    func(l *transfers) { l.Applied.Advance(1) },
		"it was deposed":              func(l *transfers) { l.status.Lead = 3 },
		"it leads a later term":       func(l *transfers) { l.leads(3, 0, l.asking) },
	} {
		inBubble(t, name, func(t *testing.T, w *WithT) {
			l := askForSnapshot(t)
			change(l)
			w.Expect(l.serveRequests()).To(BeEmpty())

			l.readErr = nil
			l.Applied.Advance(2)
			l.leads(2, 0, l.asking)
			l.asking.tell(t, l.member)
			w.Expect(l.serveRequests()).To(HaveLen(1), "the repeated request must be served")
		})
	}
}

// Members 1 and 2 of three are lost. Member 3 has the longest log, and is in term 5.
func TestMajorityResumesOnlyIfNobodyIsLeftToWaitFor(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(m *member, b, c *report)
		resumes bool
	}{
		"all voters respond":                 {func(*member, *report, *report) {}, true},
		"another member has the longest log": {func(_ *member, b, c *report) { b.History, c.History = c.History, b.History }, true},
		"a damaged WAL had no later commit":  {func(_ *member, b, _ *report) { b.Witnessed = 4 }, true},
		"a damaged WAL had a later commit":   {change: func(_ *member, b, _ *report) { b.Witnessed = 5 }},
		"a voter is silent":                  {change: func(m *member, _, _ *report) { m.peers[2].heard = time.Time{} }},
		"a voter has diverged":               {change: func(m *member, _, _ *report) { m.peers[2].diverged = errs.ErrDiverged }},
		"a voter is empty":                   {change: func(_ *member, b, _ *report) { b.History = b.History.Through(1) }},
		"a report is older than the process": {change: func(_ *member, b, _ *report) { b.Reached = 0 }},
		"a quorum is intact":                 {change: func(_ *member, b, _ *report) { b.Rejoining = false }},
		"there is a leader":                  {change: func(m *member, _, _ *report) { m.status.Lead = 3 }},
		"this member was removed":            {change: func(_ *member, _, c *report) { c.Members = three[1:] }},
		"the longest log has no vote": {change: func(_ *member, _, c *report) {
			c.Members = []membership.Member{three[0], three[1], {ID: 3, IsLearner: true}}
		}},
	} {
		inBubble(t, name, func(t *testing.T, w *WithT) {
			m, b, longest := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2, 2), start(t, 3, nil, 1, 2, 2, 2)
			m.lose(lineage.ErrRolledBack)
			b.lose(lineage.ErrRolledBack)
			longest.term = 5
			m.exchangeWith(t, b, longest)
			m.peers[2].report.Members, m.peers[3].report.Members = three, three
			c.change(m, m.peers[2].report, m.peers[3].report)
			w.Expect(m.advanceRejoin(three)).To(Succeed())
			w.Expect(m.state.Rejoining).To(Equal(!c.resumes))
			if c.resumes {
				w.Expect(m.state.Directory.Resumed).To(Equal(lineage.Resume{Incarnation: 1, Floor: lineage.Position{Term: 2, Index: 4}}))
				w.Expect(m.state.VotedUpTo).To(BeEquivalentTo(5))
				w.Expect(m.logged()).To(HaveExactElements(HavePrefix("half of the voters or more were rolled back")))
			}
		})
	}
}
