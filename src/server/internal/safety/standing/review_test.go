package standing

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/data/lineage"
)

// TestReviews runs a Keeper for ten minutes. It is confirmed at startup, and then suspected. Each letter of results is one comparison:
// c confirms, s confirms while a new suspicion arrives, n outnumbers, and o outvotes. Later comparisons never end.
func TestReviews(t *testing.T) {
	for name, c := range map[string]struct {
		results  string
		contests bool
		refusals int // of repairs
		want     Status
		repairs  bool
	}{
		"false suspicion":                         {results: "c", want: Sound},
		"a newer suspicion outlasts a confirming": {results: "s", want: Suspected},
		"outvoted twice":                          {results: "oo", want: Outvoted, repairs: true},
		"voters abstain after the first":          {results: "o", want: Suspected},
		"the second confirms":                     {results: "oc", want: Sound},
		"outnumbered, and outvoted later":         {results: "nnoo", want: Outvoted, repairs: true},
		"the majority may lack a write":           {results: "oooo", contests: true, want: Suspected},
		"a late repair needs the others again":    {results: "oo", refusals: 1, want: Outvoted},
		"even if the difference is gone":          {results: "ooc", refusals: 1, want: Outvoted, repairs: true},
		"and gets them":                           {results: "oooo", refusals: 1, want: Outvoted, repairs: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, results := NewWithT(t), strings.NewReader("c"+c.results)
			var k *Keeper
			var stored lineage.Standing
			repaired := false
			k = New(Deps{
				Logger: zap.NewNop(), Stopper: base.NewStopper(), Health: health.New(zap.NewNop()), Pause: time.Second,
				Store:        func(s lineage.Standing) { stored = s },
				PeerContests: func() bool { return c.contests },
				Repair:       func() error { repaired = true; return errs.ErrDiffers },
				Obstacle: func() error {
					c.refusals--
					return map[bool]error{true: errors.New("refused")}[c.refusals >= 0]
				},
				Compare: func(ctx context.Context) error {
					letter, err := results.ReadByte()
					if err != nil {
						<-ctx.Done()
						return ctx.Err()
					}
					if letter == 's' {
						k.Send(Suspect)
					}
					return map[byte]error{'n': errs.ErrDiffers, 'o': ErrOutvoted}[letter]
				},
			}, Repair, lineage.Standing{})
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			time.AfterFunc(time.Second, func() { k.Send(Suspect) })
			k.Start(false)
			k.Run(ctx, closed())
			w.Expect(k.First(ctx)).To(Succeed(), name)
			w.Expect([]any{k.State().Status, repaired, results.Len()}).To(Equal([]any{c.want, c.repairs, 0}), name)
			w.Expect(stored).To(Equal(k.State().stored()), name)
			w.Expect(k.Health.Check(health.ServeKeys) == nil).To(Equal(c.want == Sound), name)
		})
	}
}

func closed() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

func TestMemberThatStopsBeforeAVerdictHasNone(t *testing.T) {
	for _, isReady := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w, f, compared := NewWithT(t), newFixture(lineage.Standing{}), false
			f.Compare = func(ctx context.Context) error { compared = true; <-ctx.Done(); return ctx.Err() }
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			f.Run(ctx, map[bool]chan struct{}{true: closed()}[isReady])
			w.Expect(compared).To(Equal(isReady))
			w.Expect(f.First(ctx)).To(MatchError(context.DeadlineExceeded))
			w.Expect(f.Health.Compared()).NotTo(BeClosed())
			w.Expect(f.stores).To(BeEmpty(), "an interrupted comparison is no evidence")
		})
	}
}

func TestFailedComparisonIsADispute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), newFixture(lineage.Standing{})
		f.Compare = func(context.Context) error { time.Sleep(time.Second); return io.EOF }
		go f.Run(t.Context(), closed())
		w.Expect(f.First(t.Context())).To(MatchError(io.EOF))
		w.Expect(f.State().Status).To(Equal(Disputed))
		w.Expect(f.Health.Reason(health.Disputed)).To(And(MatchError(errs.ErrUnconfirmed), MatchError(io.EOF)))
	})
}

func TestSnapshotOvertakesAVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f, comparisons := NewWithT(t), newFixture(lineage.Standing{}), 0
		f.Compare = func(context.Context) error { comparisons++; f.Send(Installed); return errs.ErrDiffers }
		ctx, cancel := context.WithTimeout(t.Context(), 10*reviewInterval)
		defer cancel()
		f.Run(ctx, closed())
		w.Expect(f.First(ctx)).To(Succeed())
		w.Expect(comparisons).To(Equal(1), "a sound member does not compare again")
	})
}

func TestOutvotedMemberStopsServingBeforeTheSecondComparison(t *testing.T) {
	for _, obstacle := range []error{nil, io.EOF} {
		w, f := NewWithT(t), newFixture(lineage.Standing{})
		var statuses []Status
		f.Compare = func(context.Context) error { statuses = append(statuses, f.State().Status); return ErrOutvoted }
		f.Obstacle, f.Repair = func() error { return obstacle }, func() error { return nil }
		_, repairs := f.review(t.Context(), true)
		w.Expect(statuses).To(Equal([]Status{Sound, Suspected}))
		w.Expect(repairs).To(Equal(obstacle == nil))
		w.Expect(f.logs.FilterMessage("this member is outvoted and cannot repair itself").Len() == 1).To(Equal(!repairs))
	}
}

func TestContestingMajorityIsComparedAfterEachPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f, comparisons := NewWithT(t), newFixture(lineage.Standing{}), 0
		f.PeerContests = func() bool { return true }
		f.Compare = func(context.Context) error { comparisons++; return ErrOutvoted }
		time.AfterFunc(f.Pause*5/2, f.Stopper.Stop)
		result, _ := f.review(t.Context(), true)
		w.Expect(result).To(MatchError(ErrOutvoted))
		w.Expect(comparisons).To(Equal(3))
		w.Expect(f.State().Status).To(Equal(Disputed))
		w.Expect(f.logs.All()[0].ContextMap()["error"]).To(ContainSubstring("a request which etcd may have acknowledged"))
	})
}
