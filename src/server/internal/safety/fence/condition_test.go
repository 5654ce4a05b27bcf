package fence

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

func TestConditionNamesThePeersAndTheCause(t *testing.T) {
	const (
		differs   = "etcdserver: this member's history differs from its peers': "
		rejoins   = "etcdserver: this member lost its data and does not vote until it has caught up: "
		peerForks = "etcdserver: a peer has a different history: "
		peerLost  = "etcdserver: a peer lost its data and does not vote: "
	)
	type peers = map[uint64]peer
	members := append(slices.Clone(three), membership.Member{ID: 4, Name: "learner", PeerURLs: []string{"http://4"}, IsLearner: true})
	forked, older, lost := peer{diverged: errors.New("forked")}, peer{diverged: errors.New("older")}, peer{forgot: errPeerLost}
	leading := func(members []membership.Member) peer {
		return peer{diverged: forked.diverged, report: &report{Leads: true, Members: members}}
	}
	resumed := lineage.Directory{Resumed: lineage.Resume{Floor: lineage.Position{Term: 2, Index: 7}}}
	for name, c := range map[string]struct {
		state          lineage.State
		peers          peers
		silent, leader bool
		kind           health.Condition
		refusal, note  string
	}{
		"intact peers":          {peers: peers{2: {}, 3: {}}},
		"a minority differs":    {peers: peers{2: forked, 3: {}}, note: peerForks + "member 2: forked. That peer is excluded"},
		"a learner is no voter": {peers: peers{2: forked, 4: forked}, note: peerForks + "member 2, learner (4): forked. "},
		"a majority differs": {
			peers: peers{2: older, 3: forked}, kind: health.Diverged, refusal: differs + "member 3: forked; member 2: older. ",
		},
		"but there is a leader":   {peers: peers{2: forked, 3: forked}, leader: true, note: peerForks + "member 2, member 3: forked. "},
		"the other history leads": {peers: peers{2: leading(three)}, kind: health.Diverged, refusal: differs + "member 2: forked. "},
		"it leads only itself":    {peers: peers{2: leading(three[1:2])}, note: peerForks + "member 2: forked. "},
		"silence ends no refusal": {
			peers: peers{2: forked, 3: forked, 4: forked}, silent: true, kind: health.Diverged,
			refusal: differs + "member 2, member 3: forked. ",
		},
		"silence ends notes":         {peers: peers{2: forked}, silent: true, leader: true},
		"a lost peer":                {peers: peers{2: lost, 3: {}}, note: peerLost + "member 2. " + noQuorumAdvice},
		"a lost peer that is silent": {peers: peers{2: lost}, silent: true},
		"a lost peer with a leader":  {peers: peers{2: lost}, leader: true},
		"a conflict": {
			state: lineage.State{Conflict: "evidence"}, leader: true, kind: health.Contradicted,
			refusal: differs + "evidence. This member keeps",
		},
		"rejoining": {
			state: lineage.State{Rejoining: true}, peers: peers{2: lost}, kind: health.Rejoining,
			refusal: rejoins + "its data directory was found emptied or rolled back at an earlier start. " + noQuorumAdvice,
		},
		"resuming": {
			state: lineage.State{Directory: resumed}, kind: health.Resuming,
			refusal: rejoins + "it elects only a member that has raft index 7. ",
		},
	} {
		inBubble(t, name, func(t *testing.T, w *WithT) {
			m := start(t, 1, nil, 1, 2)
			m.state = c.state
			if c.leader {
				m.status.Lead = 3
			}
			for id, p := range c.peers {
				p.heard = time.Now()
				m.peers[id] = &p
			}
			if c.silent {
				time.Sleep(time.Minute)
			}
			got := m.condition(members)
			if c.refusal == "" {
				w.Expect(got.refusal).To(Succeed())
			} else {
				w.Expect(got.refusal).To(MatchError(HavePrefix(c.refusal)))
				w.Expect(got.kind).To(Equal(c.kind))
			}
			w.Expect(m.Notes()).To(Equal(got.notes))
			if c.note == "" {
				w.Expect(m.Notes()).To(BeEmpty())
			} else {
				w.Expect(m.Notes()).To(HaveExactElements(MatchError(HavePrefix(c.note))))
			}
		})
	}
}

func TestMemberWithoutAMemberListHasNotDiverged(t *testing.T) {
	NewWithT(t).Expect(start(t, 1, nil).condition(nil).refusal).To(Succeed())
}

func TestLastingConditionIsLoggedOnceAMinute(t *testing.T) {
	const (
		rejects  = "this member rejects key-value requests until it has rejoined the cluster"
		excluded = "a peer is excluded from the cluster"
	)
	synctest.Test(t, func(t *testing.T) {
		w, m := NewWithT(t), start(t, 1, nil, 1, 2)
		var shown condition
		show := func(c condition) []string {
			shown = m.show(shown, c)
			w.Expect(m.Health.Check(health.ServeKeys) == c.refusal).To(BeTrue(), "the health state must have the refusal")
			return m.logged()
		}
		healthy := condition{kind: health.Diverged}
		rejoining := condition{kind: health.Rejoining, refusal: errs.ErrRejoining}
		noting := condition{kind: health.Diverged, notes: []error{errPeerLost}}
		w.Expect(show(healthy)).To(BeEmpty())
		w.Expect(show(rejoining)).To(HaveExactElements(rejects))
		time.Sleep(warningInterval - 1)
		w.Expect(show(rejoining)).To(BeEmpty())
		time.Sleep(time.Nanosecond)
		w.Expect(show(rejoining)).To(HaveExactElements(rejects))
		w.Expect(show(healthy)).To(HaveExactElements("this member has rejoined the cluster"))
		w.Expect(show(noting)).To(HaveExactElements(excluded))
		w.Expect(show(noting)).To(BeEmpty())
	})
}
