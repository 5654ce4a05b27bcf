package lineage

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

// logOf returns entries with the given terms from index 1 on. writer tells two leaders of one term apart.
func logOf(writer string, terms ...uint64) (entries []*raftpb.Entry) {
	for i, term := range terms {
		entries = append(entries, &raftpb.Entry{Index: new(uint64(i + 1)), Term: new(term), Data: fmt.Append(nil, writer, i)})
	}
	return entries
}

// member returns a member that has the given log, committed up to an index.
func member(id uint64, commit uint64, entries []*raftpb.Entry) *State {
	s := &State{MemberID: id, Directory: NewDirectory(100), Peers: map[uint64]Directory{}, History: History{Origin: Empty, Commit: commit}}
	s.History.Append(entries)
	return s
}

func everybody(uint64) bool { return true }

func TestForgot(t *testing.T) {
	first := NewDirectory(100).At(200)
	second := first.Restarted(250).At(300)
	longAgo := second
	for range MaxRuns {
		longAgo = longAgo.Restarted(400)
	}
	lost := second
	lost.Lost = true
	for name, c := range map[string]struct {
		seen, claim Directory
		current     bool
		want        error
	}{
		"unchanged":                            {seen: second, claim: second},
		"has written more":                     {seen: second, claim: second.At(301)},
		"restarted":                            {seen: first, claim: second},
		"restarted more often than it lists":   {seen: first, claim: longAgo},
		"a report that was overtaken":          {seen: second, claim: second.At(299)},
		"rejoined":                             {seen: lost, claim: lost.Renewed(0)},
		"another directory":                    {seen: first, claim: NewDirectory(999), want: ErrRolledBack},
		"a copy from before a restart":         {seen: second, claim: first.Restarted(250).At(999), want: ErrRolledBack},
		"a copy from many restarts ago":        {seen: longAgo, claim: first.Restarted(250), want: ErrRolledBack},
		"a copy from the middle of a run":      {seen: second, claim: second.Restarted(299).At(999), want: ErrRolledBack},
		"a machine that resumes from the past": {seen: second, claim: second.At(299), current: true, want: ErrRolledBack},
		"a copy after a crash loop":            {seen: second.At(500), claim: longAgo, want: ErrRolledBack},
		"known to be lost":                     {seen: lost, claim: second.Restarted(300), want: ErrRolledBack},
		"the original after a rejoin":          {seen: lost.Renewed(0), claim: second.Restarted(300), want: ErrRolledBack},
	} {
		t.Run(name, func(t *testing.T) {
			m, witness := member(1, 2, logOf("", 1, 2)), member(2, 2, logOf("", 1, 2))
			m.Directory, witness.Peers[1] = c.claim, c.seen
			if got := Forgot(m, witness, true, c.current); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}

func TestForgotOfABlankMember(t *testing.T) {
	w := NewWithT(t)
	blank, witness := member(1, 1, logOf("", 1)), member(2, 2, logOf("", 1, 2))
	w.Expect(Forgot(blank, witness, false, true)).To(Succeed(), "it starts for the first time")
	w.Expect(Forgot(blank, witness, true, true)).To(MatchError(ErrEmptied), "it served before the upgrade")

	witness.History.Origin = Origin{Revision: 7, Hash: 1}
	w.Expect(Forgot(blank, witness, false, true)).To(MatchError(errNotRestored))
	added := member(1, 0, nil)
	added.History.Origin = Origin{}
	w.Expect(Forgot(added, witness, false, true)).To(Succeed(), "raft sends a snapshot to an empty log")

	witness.Peers[1] = NewDirectory(100)
	w.Expect(Forgot(added, witness, false, true)).To(MatchError(ErrEmptied))
}

func TestDiverged(t *testing.T) {
	restored := func(s *State, o Origin) *State {
		s.Restored, s.History.Origin = true, o
		return s
	}
	seen := NewDirectory(100)
	knowing := func(s *State, id uint64, d Directory) *State {
		s.Peers[id] = d
		return s
	}
	upgraded := func(id uint64) *State {
		s := member(id, 0, nil)
		s.History = History{}
		s.History.Restore(9, 1000)
		return s
	}
	withoutTerm2 := func(s *State) *State {
		s.History.Spans = slices.Delete(s.History.Spans, 1, 2)
		return s
	}
	snapshot := Origin{Revision: 7, Hash: 1}
	for name, c := range map[string]struct {
		a, b *State
		want string
	}{
		"one is behind":        {member(1, 3, logOf("", 1, 2, 2)), member(2, 5, logOf("", 1, 2, 2, 3, 3)), ""},
		"an uncommitted tail":  {member(1, 3, logOf("", 1, 2, 2, 2)), member(2, 5, logOf("", 1, 2, 2, 3, 3)), ""},
		"a committed tail":     {member(1, 4, logOf("", 1, 2, 2, 2)), member(2, 5, logOf("", 1, 2, 2, 3, 3)), "committed different entries"},
		"bootstrapped twice":   {member(1, 3, logOf("a", 1, 2, 2)), member(2, 4, logOf("b", 1, 2, 2, 2)), "committed different entries"},
		"a term began twice":   {member(1, 2, logOf("", 1, 2, 2, 3)), member(2, 2, logOf("", 1, 2, 3, 3)), "different leaders"},
		"one is blank":         {member(1, 1, logOf("", 1)), restored(member(2, 2, logOf("", 1, 2)), snapshot), ""},
		"the same snapshot":    {restored(member(1, 1, logOf("", 1)), snapshot), restored(member(2, 2, logOf("", 1, 2)), snapshot), ""},
		"different snapshots":  {restored(member(1, 1, logOf("", 1)), snapshot), restored(member(2, 1, logOf("", 1)), Origin{7, 2}), "starts from"},
		"only one is restored": {restored(member(1, 1, logOf("", 1)), snapshot), member(2, 2, logOf("", 1, 2)), "starts from"},
		"restored again": {restored(member(1, 1, logOf("", 1)), snapshot),
			knowing(restored(member(2, 2, logOf("", 1, 2)), snapshot), 1, seen), ""},
		"restored beside an upgraded member": {restored(member(1, 1, logOf("", 1)), snapshot),
			knowing(upgraded(2), 1, seen), "was restored from a snapshot, but the other member's was not"},
		"bootstrapped again beside an upgraded member": {member(1, 3, logOf("", 1, 2, 2)), knowing(upgraded(2), 1, seen), "older cluster"},
		"upgraded from etcd in a younger cluster":      {member(1, 3, logOf("", 1, 2, 2)), upgraded(2), ""},
		"a tail that a forgetful voter may have acknowledged": {knowing(member(1, 3, logOf("", 1, 2, 2, 2)), 3, seen.At(200)),
			knowing(member(2, 5, logOf("", 1, 2, 2, 3, 3)), 3, seen.Restarted(100)), "may have been acknowledged"},
		"a forgetful voter, but nothing to lose": {knowing(member(1, 3, logOf("", 1, 2, 2)), 3, seen.At(200)),
			knowing(member(2, 5, logOf("", 1, 2, 2, 3, 3)), 3, seen.Restarted(100)), ""},
		"a reused term, after one that is no longer listed": {knowing(member(1, 4, logOf("a", 1, 2, 3, 3)), 3, seen.Restarted(100)),
			knowing(withoutTerm2(member(2, 6, logOf("b", 1, 2, 2, 3, 3, 4))), 3, seen.At(200)), "may have been acknowledged"},
		"a shared term, after one that is no longer listed": {knowing(member(1, 4, logOf("", 1, 2, 2, 3)), 3, seen.Restarted(100)),
			knowing(withoutTerm2(member(2, 6, logOf("", 1, 2, 2, 3, 3, 4))), 3, seen.At(200)), ""},
		"the tail of the forgetful member itself": {member(1, 3, logOf("", 1, 2, 2, 2)), knowing(member(2, 5, logOf("", 1, 2, 2, 3, 3)), 1, seen), ""},
	} {
		t.Run(name, func(t *testing.T) {
			for _, err := range []error{Diverged(c.a, c.b), Diverged(c.b, c.a)} {
				if c.want == "" {
					NewWithT(t).Expect(err).To(Succeed())
				} else {
					NewWithT(t).Expect(err).To(MatchError(ContainSubstring(c.want)))
				}
			}
		})
	}
}

func TestLearn(t *testing.T) {
	w := NewWithT(t)
	a, b := member(1, 2, logOf("", 1, 2)), member(2, 2, logOf("", 1, 2))
	third := NewDirectory(100)
	b.Peers[3] = third.At(200)
	w.Expect(a.Learn(b, everybody)).To(Equal(Restarted))
	w.Expect(a.Learn(b, everybody)).To(Equal(Advanced))

	b.Peers[3] = third.Restarted(150)
	w.Expect(a.Learn(b, everybody)).To(Equal(Replaced))
	w.Expect(a.Peers[3].Lost).To(BeTrue(), "a saw it write beyond the point from which it restarted")

	b.Peers[3] = third.Renewed(0)
	w.Expect(a.Learn(b, everybody)).To(Equal(Replaced))
	w.Expect(a.Peers[3].Lost).To(BeFalse())

	a.Learn(b, func(id uint64) bool { return id != 3 })
	w.Expect(a.Peers).NotTo(HaveKey(uint64(3)))

	blank := member(4, 1, logOf("", 1))
	blank.Learn(b, everybody)
	w.Expect(blank.Peers).To(HaveLen(1), "it may be talking to two histories")
}

// An empty directory that turns up by mistake must not spoil the original, whose volume may only have failed to mount.
func TestLearnLostSparesTheKnownDirectory(t *testing.T) {
	w := NewWithT(t)
	witness, m := member(1, 2, logOf("", 1, 2)), member(2, 2, logOf("", 1, 2))
	witness.Learn(m, everybody)
	empty := member(2, 1, logOf("", 1))
	empty.Directory.Lost = true
	w.Expect(witness.LearnLost(empty)).To(Equal(Advanced))
	w.Expect(Forgot(m, witness, true, true)).To(Succeed())

	m.Directory.Lost = true
	w.Expect(witness.LearnLost(m)).To(Equal(Replaced))
}

// Members follow one committed log through overwritten tails, snapshots and what they learn from each other. Their histories must
// never contradict it, and must always contradict a log that has replaced their last committed entry.
func TestHistoryAgainstTheLog(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		terms := []uint64{1}
		for range 300 {
			terms = append(terms, max(2, terms[len(terms)-1]+uint64(r.IntN(4)/3*2)))
		}
		log, members := logOf("", terms...), make([]History, 3)
		for range 150 {
			h := &members[r.IntN(len(members))]
			next := min(h.Commit+1+uint64(r.IntN(10)), uint64(len(log)))
			switch r.IntN(4) {
			case 0:
				h.Restore(terms[next-1], next)
			case 1:
				h.Learn(members[r.IntN(len(members))].Clone())
			default:
				h.Append(log[h.Commit:next])
				h.Commit = next
				h.Append([]*raftpb.Entry{{Index: new(next + 1), Term: new(terms[next-1] + 1)}}) // of a leader that fails
			}
			if len(h.Spans) > MaxSpans || h.Commit > 0 && !h.Contradicts(terms[h.Commit-1]+1, h.Commit) {
				t.Fatalf("seed %d: %+v does not protect its last committed entry", seed, h)
			}
			for i, term := range terms {
				if h.Contradicts(term, uint64(i+1)) {
					t.Fatalf("seed %d: %+v contradicts entry %d of term %d", seed, h, i+1, term)
				}
			}
			if other := members[0]; conflict(h.upTo(h.Commit), other.upTo(other.Commit)) {
				t.Fatalf("seed %d: %+v contradicts %+v", seed, h, other)
			}
		}
	}
}

// A rolled-back member is in a crash loop while the witness is down.
func TestRestartsDoNotEraseARollback(t *testing.T) {
	w := NewWithT(t)
	m, witness := member(1, 2, logOf("", 1, 2)), member(2, 2, logOf("", 1, 2))
	meet := func() {
		witness.Learn(m, everybody)
		m.Learn(witness, everybody)
		m.Pin(witness)
	}
	for range 100 {
		m.Directory = m.Directory.Restarted(100)
		meet()
	}
	w.Expect(m.Directory.Kept).To(BeEmpty(), "no peer needs them")
	older := m.Clone()
	m.Directory = m.Directory.At(200)
	meet()
	for range 500 {
		older.Directory, m.Directory = older.Directory.Restarted(100), m.Directory.Restarted(200)
		w.Expect(Forgot(&older, witness, true, true)).To(MatchError(ErrRolledBack))
		w.Expect(Forgot(m, witness, true, true)).To(Succeed())
		w.Expect(m.Validate()).To(Succeed())
	}
}

func TestElectionsDoNotEraseAFork(t *testing.T) {
	elect := func(s *State, entries int) {
		for term := s.History.End().Term + 1; entries > 0; entries-- {
			s.History.Commit++
			s.History.Append([]*raftpb.Entry{{Term: new(term), Index: new(s.History.Commit)}})
		}
	}
	for _, inContact := range []bool{false, true} {
		w := NewWithT(t)
		m, witness := member(1, 2, logOf("", 1, 2)), member(2, 2, logOf("", 1, 2))
		m.Learn(witness, everybody)
		for range 100 {
			elect(m, 1)
			elect(witness, 1)
			m.Pin(witness)
		}
		behind := witness.Clone()
		elect(witness, 2)
		elect(m, 1)
		for range 500 {
			if elect(m, 1); inContact {
				m.Pin(witness)
			}
			w.Expect(Diverged(m, witness)).To(MatchError(ContainSubstring("committed different entries")))
			w.Expect(Diverged(m, &behind)).To(Succeed())
			w.Expect(m.Validate()).To(Succeed())
		}
	}
}

// The cluster has resumed from copies, and then the volume with an unconfirmed last write is attached again.
func TestResumeKeepsWhatCameAfterIt(t *testing.T) {
	for floor, want := range map[uint64]OmegaMatcher{3: MatchError(ContainSubstring("may have been acknowledged")), 4: Succeed()} {
		original, leader := member(1, 3, logOf("", 1, 2, 2, 2)), member(2, 5, logOf("", 1, 2, 2, 3, 3))
		resumed := original.Directory.Renewed(0)
		resumed.Resumed = Resume{Incarnation: 1, Floor: Position{2, floor}}
		leader.Peers[1] = resumed.Renewed(0)
		NewWithT(t).Expect(Diverged(original, leader)).To(want)
	}
}

func TestBlankMemberDoesNotVouchForADirectoryOfEtcd(t *testing.T) {
	blank, old := member(1, 1, logOf("", 1)), member(2, 2, logOf("", 1, 2))
	old.History.Origin = Origin{}
	blank.Learn(old, everybody)
	NewWithT(t).Expect(blank.Peers).To(BeEmpty())
}

func TestValidateAtTheLimits(t *testing.T) {
	peers := func(n int) func(*State) {
		return func(s *State) {
			for id := range uint64(n) {
				s.Peers[id+2] = s.Directory
			}
		}
	}
	second := func(span Span) func(*State) { return func(s *State) { s.History.Spans = []Span{{2, 1, 3, 0}, span} } }
	for name, c := range map[string]struct {
		change func(*State)
		valid  bool
	}{
		"the most peers":    {peers(maxPeers), true},
		"too many peers":    {peers(maxPeers + 1), false},
		"the most terms":    {func(s *State) { s.History = manyTerms(MaxSpans) }, true},
		"too many terms":    {func(s *State) { s.History = manyTerms(MaxSpans + 1) }, false},
		"adjacent terms":    {second(Span{3, 4, 4, 0}), true},
		"a repeated term":   {second(Span{2, 4, 4, 0}), false},
		"overlapping terms": {second(Span{3, 3, 4, 0}), false},
	} {
		s := member(1, 0, nil)
		c.change(s)
		NewWithT(t).Expect(s.Validate() == nil).To(Equal(c.valid), name)
	}
}

func TestLearnedPeersAreBounded(t *testing.T) {
	s := member(1, 2, logOf("", 1, 2))
	for id := range uint64(maxPeers + 1) {
		s.Learn(member(id+2, 2, logOf("", 1, 2)), everybody)
	}
	NewWithT(t).Expect(s.Peers).To(HaveLen(maxPeers))
}

func TestLearnReportsTheLargestChange(t *testing.T) {
	w := NewWithT(t)
	s, peer := member(1, 2, logOf("", 1, 2)), member(2, 2, logOf("", 1, 2))
	peer.Directory = peer.Directory.Renewed(0)
	w.Expect(s.Learn(peer, everybody)).To(Equal(Replaced), "an earlier incarnation may have voted")
	peer.Directory = peer.Directory.Restarted(100)
	w.Expect(s.Learn(peer, everybody)).To(Equal(Restarted))
}

func TestEvidenceTravelsOnlyWithItsHistory(t *testing.T) {
	for name, c := range map[string]struct {
		change          func(s, peer *State)
		terms, evidence bool
	}{
		"equal logs":            {func(_, _ *State) {}, true, true},
		"the peer is ahead":     {func(_, peer *State) { peer.History.Restore(4, 9) }, true, false},
		"the peer is rejoining": {func(_, peer *State) { peer.Rejoining = true }, false, false},
		"this one is rejoining": {func(s, _ *State) { s.Rejoining = true }, false, false},
	} {
		s, peer := member(1, 0, nil), member(2, 3, logOf("", 1, 2, 3))
		s.History.Restore(3, 3)
		peer.Peers[3] = NewDirectory(100)
		c.change(s, peer)
		s.Learn(peer, everybody)
		NewWithT(t).Expect([]bool{len(s.History.Spans) == 3, len(s.Peers) == 2}).To(Equal([]bool{c.terms, c.evidence}), name)
	}
}

func TestMemberThatIsRestoredAgainIsToldSo(t *testing.T) {
	restored, witness := member(1, 1, logOf("", 1)), member(2, 2, logOf("", 1, 2))
	restored.Restored, witness.Peers[1] = true, NewDirectory(100)
	NewWithT(t).Expect(Forgot(restored, witness, true, true)).To(MatchError(errRestoredAgain))
}

func TestKnownDirectoryLeavesByAccidentOnlyIfItWasRolledBack(t *testing.T) {
	m, witness := member(1, 2, logOf("", 1, 2)), member(2, 2, logOf("", 1, 2))
	m.Directory = directoryOf("a5 x6")
	for seen, want := range map[string]bool{"a5": false, "a5 b6": true} {
		witness.Peers[1] = directoryOf(seen)
		NewWithT(t).Expect(Accidental(m, witness)).To(Equal(want), seen)
	}
}

func TestCommonLeaderRelatesADirectoryOfEtcd(t *testing.T) {
	for writer, want := range map[string]bool{"a": false, "b": true} {
		young, old := member(1, 3, logOf("a", 1, 2, 2)), member(2, 3, logOf(writer, 1, 2, 2))
		old.History.Origin = Origin{}
		NewWithT(t).Expect(Unrelated(young, old)).To(Equal(want), writer)
	}
}

// The witness is so far ahead that its history lists none of the others' terms.
func TestWitnessStaysApartFromTheFollowersOfARolledBackMember(t *testing.T) {
	w := NewWithT(t)
	m, follower, witness := member(1, 2, logOf("", 1, 2)), member(2, 2, logOf("", 1, 2)), member(3, 0, nil)
	witness.History.Restore(9, 100)
	m.Directory, witness.Peers[1] = directoryOf("a5 x6!"), directoryOf("a5 b6")
	w.Expect(Diverged(follower, witness)).To(Succeed())
	w.Expect(m.KeepApart(witness)).To(BeTrue())
	follower.Learn(m, everybody)
	for _, s := range []*State{m, follower} {
		w.Expect(Diverged(s, witness)).To(MatchError(HavePrefix("this member's cluster was rolled back")))
		w.Expect(Diverged(witness, s)).To(MatchError(HavePrefix("the peer's cluster was rolled back")))
	}
}
