package compare

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/safety/standing"
	"quoin.dev/storage/state/apply"
)

// stateHost has equal keys everywhere. Each letter of members is one member, starting with this one: a and b and c are states, A is a
// with another advisory part, e is an etcd member, - is down, ? never responds, s is a slow a, and f has forgotten the first index.
func stateHost(w *world, members string) fakeHost {
	h, applied := w.host(), uint64(0)
	var others []uint64
	for id := uint64(2); id <= uint64(len(members)); id++ {
		others, w.hashes[id] = append(others, id), same(1)
	}
	h.Others = func() []uint64 { return others }
	h.Applied = func() uint64 { applied++; return applied }
	h.AskState = func(ctx context.Context, id, index uint64) (apply.Digest, error) {
		switch letter := members[id-1]; {
		case letter == 'e':
			return apply.Digest{}, errs.ErrNoState
		case letter == '-':
			return apply.Digest{}, errors.New("down")
		case letter == '?':
			<-ctx.Done()
			return apply.Digest{}, ctx.Err()
		case letter == 's':
			select {
			case <-time.After(patience + time.Second):
				return apply.Digest{Leases: 'a'}, nil
			case <-ctx.Done():
				return apply.Digest{}, ctx.Err()
			}
		case letter == 'f' && index == 1:
			return apply.Digest{}, errs.ErrStateForgotten
		case letter == 'f', letter == 'A':
			return apply.Digest{Leases: 'a', Advisory: 1}, nil
		default:
			time.Sleep(time.Millisecond) // slower than an etcd member's refusal
			return apply.Digest{Leases: uint64(letter)}, nil
		}
	}
	h.State = func(uint64) (apply.Digest, error) { return apply.Digest{Leases: uint64(members[0])}, nil }
	return h
}

func TestStateComparison(t *testing.T) {
	undecided, unknown := context.DeadlineExceeded, []uint64{unknownMember}
	for members, c := range map[string]struct {
		initial error
		alarms  []uint64
	}{
		"aaa":   {},
		"aAA":   {},
		"aa?":   {},
		"aee":   {},
		"ae-":   {},
		"ae?":   {},
		"af-":   {},
		"a--":   {initial: undecided},
		"aab":   {alarms: []uint64{3}},
		"baa":   {errs.ErrDiffers, []uint64{1}},
		"ab-":   {undecided, unknown},
		"abe":   {undecided, unknown},
		"abc":   {undecided, unknown},
		"aabee": {alarms: []uint64{3}},
		"baaee": {errs.ErrDiffers, []uint64{1}},
		"baa--": {undecided, unknown},
	} {
		t.Run(members, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, w := NewWithT(t), three(1, 1, 1)
				w.leads = true
				checker := checkerOf(stateHost(w, members), Options{Patience: patience})
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if err := checker.Initial(ctx); c.initial != nil {
					g.Expect(err).To(MatchError(c.initial))
				} else {
					g.Expect(err).NotTo(HaveOccurred())
					g.Expect(time.Since(w.begun)).To(BeNumerically("<=", stateGrace))
				}
				g.Expect(w.alarms).To(BeEmpty())
				checker.checkState(t.Context())
				g.Expect(w.alarms).To(Equal(c.alarms))
				g.Expect(w.differs == 1).To(Equal(errors.Is(c.initial, errs.ErrDiffers)))
				time.Sleep(time.Second) // for the responses that nobody waits for
			})
		})
	}
}

func TestSlowPeerGetsMoreTimeForItsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		NewWithT(t).Expect(checkerOf(stateHost(three(1, 1, 1), "as-"), Options{Patience: patience}).Initial(ctx)).To(Succeed())
	})
}

func TestOnlyAMajorityThatAgreesOnEverythingOutvotes(t *testing.T) {
	for _, c := range []struct {
		keys     [3]uint32
		states   string
		outvoted bool
	}{
		{[3]uint32{2, 1, 1}, "aaa", true},
		{[3]uint32{1, 1, 1}, "baa", true},
		{[3]uint32{2, 1, 1}, "baa", true},
		{[3]uint32{2, 1, 1}, "aba", false},
		{[3]uint32{1, 2, 1}, "baa", false},
		{[3]uint32{2, 1, 1}, "aa-", false},
		{[3]uint32{2, 1, 1}, "a--", false},
		{[3]uint32{2, 1, 1}, "aee", true},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, w := NewWithT(t), three(1, 1, 1)
			host := stateHost(w, c.states)
			w.hashes = three(c.keys[0], c.keys[1], c.keys[2]).hashes
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			err := checkerOf(host, Options{Patience: patience}).Initial(ctx)
			g.Expect(errors.Is(err, standing.ErrOutvoted)).To(Equal(c.outvoted), "%v: %v", c, err)
			g.Expect(c.outvoted || w.differs > 0).To(BeTrue(), "%v: it must stop serving", c)
			time.Sleep(time.Second) // for the responses that nobody waits for
		})
	}
}

func TestStateIsComparedSoonAfterAPeerReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, w := NewWithT(t), three(1, 1, 1)
		host := stateHost(w, "aa-")
		ask := host.AskState
		host.AskState = func(ctx context.Context, id, index uint64) (apply.Digest, error) {
			if time.Since(w.begun) < time.Hour {
				return apply.Digest{}, errors.New("down")
			}
			return ask(ctx, id, index)
		}
		g.Expect(checkerOf(host, Options{Patience: patience}).Initial(t.Context())).To(Succeed())
		g.Expect(time.Since(w.begun)).To(BeNumerically("<=", time.Hour+2*longestPause))
	})
}

func TestDisputeSaysWhatDiffers(t *testing.T) {
	for _, c := range []struct {
		keys           uint32
		states, reason string
	}{
		{1, "ab-", "its users, roles, leases, members or alarms differ from a peer's"},
		{2, "aba", "those members do not agree among themselves"},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, host := NewWithT(t), stateHost(three(c.keys, 1, 1), c.states)
			var reason error
			host.Undecided = func(why error, disputed bool) { reason = map[bool]error{true: why}[disputed] }
			g.Expect(decide(t, checkerOf(host, Options{Patience: patience}).Initial)).To(MatchError(context.DeadlineExceeded))
			g.Expect(reason).To(MatchError(ContainSubstring(c.reason)))
		})
	}
}

func TestDifferentStatesAreLoggedWithAVerdict(t *testing.T) {
	const binding, advisory = "found data inconsistency with a peer outside the keys", "a peer has other password hashes"
	for members, c := range map[string]struct{ initial, periodic string }{
		"aa-":   {},
		"aA-":   {advisory, advisory},
		"bbaaa": {binding, binding},
		"ab-":   {"", binding},
		"aA---": {"", advisory},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, w := NewWithT(t), three(1, 1, 1)
			checker := checkerOf(stateHost(w, members), Options{Patience: patience})
			expectLogged := func(prefix string) {
				logged := w.logs.FilterFieldKey("raft-index").All()
				w.logs.TakeAll()
				g.Expect(len(logged) > 0).To(Equal(prefix != ""), members)
				for _, entry := range logged {
					g.Expect(entry.Message).To(HavePrefix(prefix), members)
					if prefix == binding {
						g.Expect(entry.ContextMap()["different-parts"]).To(ConsistOf("leases"))
					}
				}
			}
			_ = decide(t, checker.Initial)
			expectLogged(c.initial)
			checker.checkState(t.Context())
			expectLogged(c.periodic)
		})
	}
}

func TestIndexChangesOnlyIfAStateIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, host := NewWithT(t), stateHost(three(1, 1, 1), "a--")
		var indexes []uint64
		host.State = func(index uint64) (apply.Digest, error) {
			indexes = append(indexes, index)
			return apply.Digest{}, []error{errs.ErrStateForgotten, nil, nil, io.EOF}[len(indexes)-1]
		}
		g.Expect(decide(t, checkerOf(host, Options{Patience: patience}).Initial)).To(MatchError(io.EOF))
		g.Expect(indexes).To(Equal([]uint64{1, 2, 2, 2}))
	})
}

func TestMemberWithoutItsOwnStateReachesNoVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, w := NewWithT(t), three(2, 1, 1)
		host := stateHost(w, "baa")
		host.State = func(uint64) (apply.Digest, error) { return apply.Digest{}, io.EOF }
		checker := checkerOf(host, Options{Patience: patience})
		checker.checkState(t.Context())
		g.Expect(w.alarms).To(BeEmpty())
		g.Expect(decide(t, checker.Initial)).To(MatchError(context.DeadlineExceeded))
	})
}
