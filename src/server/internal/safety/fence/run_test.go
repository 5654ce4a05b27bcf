package fence

import (
	"errors"
	"maps"
	"net/http"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// run calls Run until the test ends.
func (m *member) run(t *testing.T) {
	m.Stopper.Go(m.Run)
	t.Cleanup(func() {
		m.Stopper.Stop()
		m.Stopper.Wait()
	})
	synctest.Wait()
}

func (m *member) locked(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

func (m *member) tracked() (ids []uint64) {
	m.locked(func() { ids = slices.Sorted(maps.Keys(m.peers)) })
	return ids
}

func TestPeerIsPolledForAsLongAsItIsAMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := NewWithT(t), start(t, 1, nil, 1, 2)
		n := m.connect(hosts{"b": start(t, 2, nil, 1, 2)})
		var removed, unlisted atomic.Bool
		m.IsPeer = func(uint64) bool { return !removed.Load() }
		m.Members = func() []membership.Member {
			return map[bool][]membership.Member{false: twoURLs, true: three[:1]}[unlisted.Load()]
		}
		m.settled = false
		m.run(t)
		w.Expect(m.Role()).To(Equal(raftnode.Follower), "the second URL has not had its turn")
		pass(retryInterval)
		w.Expect(m.Role()).To(Equal(raftnode.Voter))
		pass(2400 * time.Millisecond)
		w.Expect(n.sent()).To(Equal("a@0s b@100ms b@1.1s b@2.1s"))

		m.SetServed()
		pass(500 * time.Millisecond)
		w.Expect(n.sent()).To(Equal("b@2.5s"), "news is sent at once")
		m.locked(func() { m.lose(lineage.ErrRolledBack) })
		pass(250 * time.Millisecond)
		w.Expect(n.sent()).To(Equal("b@3s b@3.1s b@3.2s"), "a lost member asks more often")
		w.Expect(m.Health.Reason(health.Rejoining)).To(MatchError(errs.ErrRejoining))

		removed.Store(true)
		pass(time.Second)
		w.Expect(n.sent()).To(BeEmpty())
		unlisted.Store(true)
		m.locked(func() { m.peers[2].report = nil })
		pass(time.Second)
		w.Expect(m.tracked()).To(BeEmpty())
	})
}

func TestMemberVotesOnceItsPeersAreKnownToBeDown(t *testing.T) {
	starting := rejecting(http.StatusServiceUnavailable, peerhttp.StartingText)
	for name, c := range map[string]struct {
		log    []uint64
		server http.Handler
		listen time.Duration
		after  time.Duration
	}{
		"all URLs refuse":                 {log: []uint64{1, 2}, listen: time.Hour, after: retryInterval},
		"a URL hangs":                     {log: []uint64{1, 2}, server: hanging, after: 1500 * time.Millisecond},
		"a peer is starting":              {log: []uint64{1, 2}, server: starting, after: 1500 * time.Millisecond},
		"a blank member waits for that":   {log: []uint64{1}, server: starting, after: startingTimeout},
		"a blank member waits for a call": {log: []uint64{1}, listen: 2500 * time.Millisecond, after: 2500 * time.Millisecond},
	} {
		inBubble(t, name, func(t *testing.T, w *WithT) {
			m := start(t, 1, nil, c.log...)
			m.connect(hosts{"a": c.server, "b": c.server})
			m.Members = func() []membership.Member { return twoURLs }
			m.settled, m.options.ElectionTimeout, m.options.Listen = false, 1500*time.Millisecond, c.listen
			m.run(t)
			pass(c.after - 1)
			w.Expect(m.Role()).To(Equal(raftnode.Follower))
			pass(1)
			w.Expect(m.Role()).To(Equal(raftnode.Voter))
		})
	}
}

func TestOnlyTheInitialMembersDelayTheVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := NewWithT(t), start(t, 1, nil, 1, 2)
		m.settled = false
		m.settle(nil)
		w.Expect(m.settled).To(BeFalse(), "the log has not been replayed")
		m.settle(three[:1])
		w.Expect(m.settled).To(BeTrue())
		m.peer(2)
		m.settle(three)
		w.Expect(m.settled).To(BeTrue(), "an added member does not take the vote away")
	})
}

func TestOnlyAChangeOfReachabilityIsAnnounced(t *testing.T) {
	w, m := NewWithT(t), start(t, 1, nil, 1, 2)
	p := m.peer(2)
	for i, step := range []struct {
		err               error
		triedAll          bool
		announces, logged bool
		contacted         bool
	}{
		{err: nil, triedAll: true, announces: true},
		{err: syscall.ECONNREFUSED, announces: true, logged: true},
		{err: peerhttp.ErrStarting, triedAll: true, announces: true},
		{err: syscall.ECONNREFUSED, triedAll: true, announces: true, contacted: true},
		{err: syscall.ECONNREFUSED, triedAll: true, contacted: true},
		{err: peerhttp.ErrStarting, triedAll: true, announces: true, contacted: true},
	} {
		w.Expect(m.signals(func() { m.attempted(2, p, step.err, step.triedAll) }) != "").To(Equal(step.announces), "step %d", i)
		w.Expect(len(m.logged()) > 0).To(Equal(step.logged), "step %d", i)
		w.Expect(p.contacted).To(Equal(step.contacted), "step %d", i)
	}
}

func TestRejoiningMemberAlsoPollsThoseThatItsPeersList(t *testing.T) {
	for name, c := range map[string]struct {
		change func(m *member, p *peer)
		want   []uint64
	}{
		"it is rejoining":           {func(*member, *peer) {}, []uint64{2, 3, 4, 5}},
		"it is intact":              {func(m *member, _ *peer) { m.state.Rejoining = false }, []uint64{2}},
		"the peer has diverged":     {func(_ *member, p *peer) { p.diverged = errs.ErrDiverged }, []uint64{2}},
		"the peer is rejoining too": {func(_ *member, p *peer) { p.report.Rejoining = true }, []uint64{2}},
	} {
		inBubble(t, name, func(t *testing.T, w *WithT) {
			m := start(t, 1, nil, 1, 2)
			start(t, 2, nil, 1, 2).tell(t, m)
			m.connect(nil)
			m.Members = func() []membership.Member { return three[:2] }
			m.state.Rejoining, m.peers[2].report.Reached = true, 0 // so it cannot resume
			c.change(m, m.peers[2])
			m.run(t)
			w.Expect(m.tracked()).To(Equal(c.want))
		})
	}
}

func TestNumberOfPolledPeersIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, 1, nil, 1, 2)
		m.connect(nil)
		m.track(maxPeers - 1)
		m.run(t)
		NewWithT(t).Expect(m.tracked()).To(And(HaveLen(maxPeers), ContainElement(uint64(2))))
	})
}

func TestRunServesRequestsAndReportsASplitOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, l := NewWithT(t), askForSnapshot(t)
		splits := make(chan []membership.Member, 10)
		l.OnSplit = func(members []membership.Member) { splits <- members }
		l.connect(nil)
		l.run(t)
		w.Expect(l.sent).To(HaveLen(1))
		w.Expect(splits).To(BeEmpty())

		l.locked(func() { l.state.History.Origin = lineage.Empty })
		other := start(t, 4, nil, 1, 3)
		other.leads(3, 0, l.member)
		other.tell(t, l.member)
		pass(3 * exchangeInterval)
		w.Expect(splits).To(Receive(HaveLen(5)))
		w.Expect(splits).To(BeEmpty())
	})
}

func TestMemberSavesItsLossBeforeItExits(t *testing.T) {
	for name, diskErr := range map[string]error{"saved": nil, "the disk fails": syscall.EIO} {
		inBubble(t, name, func(t *testing.T, w *WithT) {
			m := start(t, 1, nil, 1, 2)
			fatal := m.fatalErrors()
			m.Members, m.options.AutoRejoin = func() []membership.Member { return three[:1] }, false
			m.lose(lineage.ErrRolledBack)
			m.faults.Add(vfstest.Rule{Op: vfstest.OpWrite, Err: diskErr})
			m.run(t)
			w.Expect(fatal).To(HaveLen(1))
			w.Expect(errors.Is(<-fatal, lineage.ErrRolledBack)).To(Equal(diskErr == nil))
			w.Expect(m.stored(t).Rejoining).To(Equal(diskErr == nil))
		})
	}
}

func TestProgressIsSavedWheneverItHasChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		m, other := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2)
		var passes atomic.Int64
		m.Members = func() []membership.Member { passes.Add(1); return three[:1] }
		saves, fatal := m.count(vfstest.OpSync), m.fatalErrors()
		savesIn := func(d time.Duration) int64 { pass(d); return saves.Swap(0) }
		m.run(t)
		w.Expect(savesIn(5*exchangeInterval)).To(BeZero(), "no peer needs the evidence")
		w.Expect(passes.Load()).To(BeEquivalentTo(6), "an idle member wakes once per interval")

		other.tellUnsaved(t, m)
		w.Expect(savesIn(0)).To(BeEquivalentTo(1), "a new process is saved at once")
		w.Expect(savesIn(5*exchangeInterval)).To(BeZero(), "nothing has changed")
		other.position++
		other.tellUnsaved(t, m)
		w.Expect(savesIn(5*exchangeInterval)).To(BeEquivalentTo(1), "the peer has written")
		m.SetServed()
		w.Expect(savesIn(5*exchangeInterval)).To(BeEquivalentTo(1), "this member has served")

		m.faults.Add(vfstest.Rule{Op: vfstest.OpSync, Err: syscall.EIO})
		m.SetServed()
		w.Expect(savesIn(5*exchangeInterval)).To(BeEquivalentTo(1), "a failed save is not repeated")
		w.Expect(fatal).To(HaveLen(1))
	})
}
