package fence

import (
	"context"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// Member m is connected to members 2 and 3, and to member 4, which runs etcd. Then a report of member 2 arrives.
func TestReportTakesEffect(t *testing.T) { synctest.Test(t, testReportTakesEffect) }

func testReportTakesEffect(t *testing.T) {
	log := []uint64{1, 2, 2}
	restart := func(m *member) *member { return start(t, m.id, m.disk.PowerCut(nil), log...) }
	// rollBack lets a member serve on a copy of its directory, of which the witness has seen another run.
	rollBack := func(m, witness *member) {
		witness.state.Peers[m.id], m.state.Directory = m.state.Directory.Restarted(3), m.state.Directory.Restarted(3).Serving()
	}
	for name, c := range map[string]struct {
		sender   func(m, b, c *member) *member
		signals  string
		closed   []uint64 // connections
		excluded bool     // member 2
	}{
		"nothing new":  {sender: func(_, b, _ *member) *member { return b }, signals: "run waiters"},
		"an older one": {sender: func(m, b, _ *member) *member { m.peers[2].report.Number = 99; return b }},
		"the end of an exclusion": {
			func(m, b, _ *member) *member { m.peers[2].forgot = errPeerLost; m.peers[2].dismiss(); return b },
			"sighting run waiters", []uint64{2}, false,
		},
		"a restart": {func(_, b, _ *member) *member { return restart(b) }, "sighting run waiters", []uint64{2}, false},
		"a restart of the third": {
			func(_, b, c *member) *member { restart(c).tell(t, b); return b }, "sighting run waiters", []uint64{3}, false,
		},
		"a loss of the third": {
			func(_, b, c *member) *member { c.lose(errPeerLost); c.tell(t, b); return b }, "edit exchange run waiters", []uint64{3}, false,
		},
		"its own loss": {
			func(_, b, _ *member) *member { b.lose(errPeerLost); return b }, "edit exchange run waiters", []uint64{2}, true,
		},
		"an empty directory": {func(_, _, _ *member) *member { return start(t, 2, nil, 1) }, "run waiters", nil, true},
		"another history":    {func(_, _, _ *member) *member { return start(t, 2, nil, 1, 3) }, "run waiters", []uint64{2}, true},
		"a loss of this member": {
			func(m, b, _ *member) *member { b.state.Peers[1] = m.state.Directory.Restarted(3); return b },
			"edit exchange run waiters", []uint64{2, 3, 4}, false,
		},
		"the cluster from before this member's loss": {
			func(m, _, _ *member) *member { m.state.History.Origin = lineage.Empty; return start(t, 2, nil, 1, 3) },
			"edit run waiters", []uint64{2, 3, 4}, true,
		},
		"the history from before this member's rollback": {func(m, b, _ *member) *member {
			rollBack(m, b)
			m.Members = func() []membership.Member { return m.peers[3].report.Members }
			b.state.History = lineage.History{Spans: []lineage.Span{{Term: 9, First: 100, Last: 100}}, Commit: 100}
			return b
		}, "edit run waiters", []uint64{2}, true},
		"a rollback after which it has served": {
			func(m, b, _ *member) *member { rollBack(b, m); return b }, "edit sighting exchange run waiters", []uint64{2}, false,
		},
		"a leader that ends a conflict": {
			sender:  func(m, b, _ *member) *member { m.state.Conflict = "evidence"; b.leads(2, 0, m); return b },
			signals: "edit run waiters",
		},
		"a leader without a conflict": {sender: func(m, b, _ *member) *member { b.leads(2, 0, m); return b }, signals: "run waiters"},
	} {
		w := NewWithT(t)
		m, b, third := start(t, 1, nil, log...), start(t, 2, nil, log...), start(t, 3, nil, log...)
		m.meet(t, b, third)
		b.meet(t, third)
		connections := map[uint64]context.Context{}
		for id, process := range map[uint64]uint64{2: b.process, 3: third.process, 4: 0} {
			connections[id], _ = m.decide(id, process, false)
		}
		w.Expect(m.decide(5, 0, false)).To(BeIdenticalTo(connections[4]), "all etcd members share one admission")
		sender := c.sender(m, b, third)
		w.Expect(m.signals(func() { sender.tellUnsaved(t, m) })).To(Equal(c.signals), name)
		maps.DeleteFunc(connections, func(_ uint64, ctx context.Context) bool { return ctx.Err() == nil })
		w.Expect(slices.Sorted(maps.Keys(connections))).To(Equal(c.closed), name)
		w.Expect(m.Votes(2)).To(Equal(!c.excluded), name)
	}
}

func TestFirstEvidenceAgainstAMemberIsKept(t *testing.T) {
	w, m := NewWithT(t), start(t, 1, nil, 1, 2)
	m.peer(2)
	m.rejoin, m.restoring = new(request), true // from an earlier loss
	w.Expect(m.signals(func() { m.lose(lineage.ErrEmptied) })).To(Equal("edit exchange run waiters"))
	w.Expect(m.signals(func() { m.contradict("first", true) })).To(Equal("edit run waiters"))
	w.Expect(m.signals(func() {
		m.lose(lineage.ErrRolledBack)
		m.contradict("second", false)
	})).To(BeEmpty())
	w.Expect([]any{m.cause(), m.state.Conflict, m.state.Split}).To(Equal([]any{lineage.ErrEmptied, "first", true}))
	w.Expect(m.newReport(2).Rejoin).To(BeNil())
	w.Expect(m.restoring).To(BeFalse())
}

func TestRemovedMembersAreForgotten(t *testing.T) {
	m, other := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2)
	for id, knower := range map[uint64]*member{3: m, 4: other, 13: m, 14: other} {
		knower.state.Peers[id] = lineage.NewDirectory(0)
	}
	m.IsPeer = func(id uint64) bool { return id < 10 }
	other.tell(t, m)
	w := NewWithT(t)
	w.Expect(slices.Sorted(maps.Keys(m.state.Peers))).To(Equal([]uint64{2, 3, 4}))
	w.Expect(slices.Sorted(maps.Keys(m.state.History.Pins))).To(Equal([]uint64{2, 3, 4}))
}

func TestMemberThatIsBehindConfirmsNoEvidence(t *testing.T) {
	m, ahead := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2, 2)
	ahead.tell(t, m)
	NewWithT(t).Expect(m.newReport(2).Seen).To(BeZero())
}

func TestSilentPeerEndsNoConflict(t *testing.T) {
	inBubble(t, "three of five", func(t *testing.T, w *WithT) {
		m, b, c := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2), start(t, 3, nil, 1, 2)
		voters := slices.Concat(three, five[3:])
		m.Members = func() []membership.Member { return voters }
		m.contradict("evidence", false)
		b.tell(t, m)
		pass(warningInterval)
		c.tell(t, m)
		w.Expect(m.state.Conflict).NotTo(BeEmpty())
		w.Expect(m.peers[3].admission).To(BeNil())
		b.tell(t, m)
		w.Expect(m.state.Conflict).To(BeEmpty())
	})
}

func TestPeerBehindAProxyIsTrustedUntilItReports(t *testing.T) {
	w := NewWithT(t)
	m, other, third := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2), start(t, 3, nil, 1, 2)
	third.tell(t, m)
	reporting, _ := m.decide(3, third.process, false)
	m.receiveRoster(3, peerhttp.Roster{})
	w.Expect(reporting.Err()).To(HaveOccurred(), "etcd has replaced that process")
	w.Expect(m.logged()).To(BeEmpty())
	w.Expect(m.decide(4, 7, true)).Error().To(MatchError(errNotJudged))
	third.tell(t, m)
	w.Expect(m.CheckPeers(2)).To(Succeed(), "it runs quoin again")

	for range 2 {
		m.receiveRoster(2, peerhttp.Roster{Process: other.Process()})
	}
	w.Expect(m.logged()).To(HaveExactElements(HavePrefix("a proxy blocks the paths below /quoin/")))
	w.Expect(m.decide(4, 7, true)).Error().To(Succeed(), "the proxy may block the reports of any peer")
	unchecked, err := m.decide(2, other.process, false)
	w.Expect(err).To(Succeed())
	third.tell(t, m)
	w.Expect(unchecked.Err()).To(Succeed())
	other.tell(t, m)
	w.Expect(unchecked.Err()).To(HaveOccurred())
	again, _ := m.decide(4, 0, false)
	w.Expect(again.Err()).To(Succeed(), "etcd members can reconnect")
}

func TestRosterRevealsThatAMemberHasServed(t *testing.T) {
	w, served := NewWithT(t), peerhttp.Roster{Members: []membership.Member{{ID: 1, ClientURLs: []string{"http://client"}}}}
	emptied, restored := start(t, 1, nil, 1), start(t, 1, nil, 1)
	restored.state.Restored = true
	emptied.receiveRoster(2, served)
	w.Expect(emptied.cause()).To(MatchError(lineage.ErrEmptied))
	restored.receiveRoster(2, served)
	w.Expect(restored.decide(2, 0, true)).Error().To(MatchError(lineage.ErrRestoredAlone))
}

func TestLostPeerIsToldWhyItIsRejected(t *testing.T) {
	m, lost := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2)
	lost.lose(lineage.ErrRolledBack)
	lost.tell(t, m)
	NewWithT(t).Expect(m.decide(2, lost.process, false)).Error().To(MatchError(errPeerLost))
}

// A blank member records nothing about a directory that etcd wrote.
func TestOneProcessIsAdmittedEvenWithoutARecord(t *testing.T) {
	w := NewWithT(t)
	m, before := start(t, 1, nil, 1), start(t, 2, nil, 1, 2)
	before.tell(t, m)
	connection, err := m.decide(2, before.process, false)
	w.Expect(err).NotTo(HaveOccurred())
	start(t, 2, before.disk.PowerCut(nil), 1, 2).tell(t, m)
	w.Expect(connection.Err()).To(MatchError(context.Canceled))
}
