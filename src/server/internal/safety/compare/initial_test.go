package compare

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/safety/standing"
	"quoin.dev/storage/mvcc"
)

func TestInitial(t *testing.T) {
	undecided := context.DeadlineExceeded
	down := func(ids ...uint64) func(*world) {
		return func(w *world) {
			for _, id := range ids {
				delete(w.hashes, id)
			}
		}
	}
	ahead := func(w *world) {
		h := same(1)
		h.Revision++
		w.hashes[2], w.hashes[3] = h, h
		w.slow[3] = time.Millisecond // so that the first round hears only one of them
	}
	for name, c := range map[string]struct {
		hashes   [3]uint32
		prepare  func(*world)
		later    func(*world) // after a minute
		voters   []uint64
		want     error
		took     time.Duration
		disputed bool
	}{
		"equal":                            {hashes: [3]uint32{1, 1, 1}},
		"this one differs":                 {hashes: [3]uint32{2, 1, 1}, want: errs.ErrDiffers},
		"another differs":                  {hashes: [3]uint32{1, 1, 2}},
		"all differ":                       {hashes: [3]uint32{1, 2, 3}, want: undecided, disputed: true},
		"one is down and the other agrees": {hashes: [3]uint32{1, 1, 1}, prepare: down(2)},
		"one against one":                  {hashes: [3]uint32{1, 1, 2}, prepare: down(2), want: undecided, disputed: true},
		"one against one, until the third agrees": {hashes: [3]uint32{1, 1, 2}, prepare: down(2), disputed: true, took: time.Minute,
			later: func(w *world) { w.hashes[2] = same(1) }},
		"one against one, until the third disagrees": {hashes: [3]uint32{1, 1, 2}, prepare: down(2), disputed: true, took: time.Minute,
			later: func(w *world) { w.hashes[2] = same(2) }, want: errs.ErrDiffers},
		"no comparison succeeds":                {hashes: [3]uint32{1, 1, 1}, prepare: down(2, 3), want: undecided},
		"compacted all the time":                {hashes: [3]uint32{1, 1, 1}, prepare: down(1), want: undecided},
		"the others have more revisions":        {hashes: [3]uint32{1, 1, 1}, prepare: ahead, want: errs.ErrDiffers, disputed: true},
		"learners do not outvote a voter":       {hashes: [3]uint32{1, 2, 2}, voters: []uint64{1}},
		"a learner needs the voters":            {hashes: [3]uint32{1, 2, 1}, voters: []uint64{2}, want: errs.ErrDiffers},
		"a majority need not wait for the rest": {hashes: [3]uint32{1, 1, 1}, prepare: func(w *world) { w.slow[3] = 2 * time.Hour }},
		"a slow peer gets more time": {hashes: [3]uint32{1, 1, 1}, took: 52 * time.Second,
			prepare: func(w *world) { delete(w.hashes, 2); w.slow[3] = 24 * time.Second }},
		"a large store takes longer, and the others may": {hashes: [3]uint32{2, 1, 1}, took: 55 * time.Second, want: errs.ErrDiffers,
			prepare: func(w *world) { w.slow[1], w.slow[2], w.slow[3] = 30*time.Second, 50*time.Second, 55*time.Second }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, w := NewWithT(t), three(c.hashes[0], c.hashes[1], c.hashes[2])
				if c.prepare != nil {
					c.prepare(w)
				}
				if c.later != nil {
					time.AfterFunc(time.Minute, func() { w.set(func() { c.later(w) }) })
				}
				host, disputed := w.host(), false
				var reason error
				host.Undecided = func(why error, d bool) { reason, disputed = why, d }
				if c.voters != nil {
					host.Voters = func() []uint64 { return c.voters }
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				err := checkerOf(host, Options{Patience: patience}).Initial(ctx)
				if c.want == nil {
					g.Expect(err).NotTo(HaveOccurred())
				} else {
					g.Expect(err).To(MatchError(c.want))
				}
				if c.want == undecided {
					g.Expect(reason).To(MatchError(errs.ErrUnconfirmed))
				} else {
					g.Expect(time.Since(w.begun)).To(BeNumerically("~", c.took, 3*longestPause))
				}
				g.Expect(disputed).To(Equal(c.disputed))
				g.Expect(w.alarms).To(BeEmpty(), "the start does not change anything")
			})
		})
	}
}

// A peer that is merely further along in the log is no reason for doubt.
func TestInitialCatchesUpWithPeersThatAreAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := three(1, 1, 1)
		further := mvcc.HashKV{Hash: 1, CompactRevision: 5, HashRevision: 10, Revision: 12}
		w.hashes[2], w.hashes[3] = further, further
		host := w.host()
		host.ReadIndex = func(context.Context) error { w.now = 12; return nil }
		host.Undecided = func(reason error, _ bool) { t.Error(reason) }
		NewWithT(t).Expect(checkerOf(host, Options{Patience: patience}).Initial(t.Context())).To(Succeed())
	})
}

func TestInitialEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, w := NewWithT(t), three(1, 1, 1)
		w.slow[1] = time.Hour
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		g.Expect(checkerOf(w.host(), Options{Patience: patience}).Initial(ctx)).To(MatchError(context.DeadlineExceeded))
		time.Sleep(2 * time.Hour) // the hash ends by itself
	})
}

// decide calls a comparison for up to a minute, and then waits for the requests that it has abandoned.
func decide(t *testing.T, compare func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	defer time.Sleep(time.Second)
	return compare(ctx)
}

func TestInitialLogsItsResult(t *testing.T) {
	const passed = "initial corruption check passed"
	for hashes, want := range map[[3]uint32][]string{{1, 1, 1}: {passed}, {1, 2, 1}: {inconsistent, passed}, {2, 1, 1}: {inconsistent}} {
		synctest.Test(t, func(t *testing.T) {
			w := three(hashes[0], hashes[1], hashes[2])
			w.slow[3], w.readFails = time.Millisecond, io.EOF // no read index is needed while no peer is ahead
			_ = decide(t, checkerOf(w.host(), Options{Patience: patience}).Initial)
			w.logs = w.logs.FilterFieldKey("revision")
			NewWithT(t).Expect(w.logged()).To(Equal(want), "%v", hashes)
		})
	}
}

func TestInitialReturnsALocalFailure(t *testing.T) {
	for call := range 3 {
		synctest.Test(t, func(t *testing.T) {
			w := three(1, 1, 1)
			c := checkerOf(failCall(w, w.host(), call, io.EOF), Options{Patience: patience})
			NewWithT(t).Expect(decide(t, c.Initial)).To(MatchError(io.EOF), "call %d", call)
		})
	}
}

func TestPeersThatAreAheadProveNothingWithoutAReadIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := three(1, 1, 1)
		w.now, w.readFails = 9, io.EOF
		NewWithT(t).Expect(decide(t, checkerOf(w.host(), Options{Patience: patience}).Initial)).To(MatchError(context.DeadlineExceeded))
	})
}

func TestPausesGrowOnlyWhileNobodyOpposes(t *testing.T) {
	for _, opponents := range [][]uint64{nil, {2}} {
		synctest.Test(t, func(t *testing.T) {
			g, begun := NewWithT(t), time.Now()
			var rounds []time.Duration
			next := func(context.Context, time.Duration, bool) (ballot, error) {
				rounds = append(rounds, time.Since(begun))
				return ballot{opponents: opponents}, nil
			}
			c := checkerOf(three(1, 1, 1).host(), Options{Patience: patience})
			err := decide(t, func(ctx context.Context) error { return c.repeat(ctx, next, noLimit) })
			g.Expect(err).To(MatchError(context.DeadlineExceeded))
			last, before := rounds[len(rounds)-1], rounds[len(rounds)-2]
			g.Expect(last).To(BeNumerically("<", time.Minute), "no round starts after the deadline")
			g.Expect(last - before).To(Equal(map[bool]time.Duration{false: before / 2, true: longestPause}[opponents != nil]))
		})
	}
}

func TestSilenceIsReportedAfterAThirdOfTheTimeout(t *testing.T) {
	for _, c := range []struct {
		took    time.Duration
		voters  int
		reports bool
	}{{patience / 3, 3, false}, {patience/3 + 1, 3, true}, {patience, 0, false}} {
		synctest.Test(t, func(t *testing.T) {
			host, reported := three(1, 1, 1).host(), false
			host.Undecided = func(error, bool) { reported = true }
			ballots := []ballot{{voters: c.voters}, {verdict: confirmed}}
			next := func(context.Context, time.Duration, bool) (b ballot, _ error) {
				time.Sleep(c.took)
				b, ballots = ballots[0], ballots[1:]
				return b, nil
			}
			err := checkerOf(host, Options{Patience: patience}).repeat(t.Context(), next, noLimit)
			if err != nil || reported != c.reports {
				t.Errorf("%+v: reported %t, error %v", c, reported, err)
			}
		})
	}
}

func TestRevisionChangesOnlyIfItCannotBeCompared(t *testing.T) {
	c, compacted := checkerOf(three(1, 1, 1).host(), Options{}), same(1)
	compacted.CompactRevision++
	for name, tc := range map[string]struct {
		last int64
		peer mvcc.HashKV
		want int64
	}{
		"the same rows":                {6, same(2), 6},
		"other rows":                   {6, compacted, latestRevision},
		"the revision of a compaction": {5, same(2), latestRevision},
		"the latest revision":          {latestRevision, compacted, 10},
	} {
		v := c.countKeys(map[uint64]mvcc.HashKV{1: same(1), 2: tc.peer}, noLastRevision)
		NewWithT(t).Expect(c.nextRevision(tc.last, v)).To(Equal(tc.want), name)
	}
}

func TestPeersThatCanHashOnlyTheirLatestRevisionDecide(t *testing.T) {
	for own, want := range map[uint32]error{1: nil, 2: standing.ErrOutvoted} {
		synctest.Test(t, func(t *testing.T) {
			w := three(own, 1, 1)
			host := stateHost(w, "aaa")
			host.Ask = func(_ context.Context, _ uint64, revision int64) (mvcc.HashKV, error) {
				if revision != latestRevision {
					return mvcc.HashKV{CompactRevision: revision, HashRevision: revision}, nil
				}
				return same(1), nil
			}
			if err := decide(t, checkerOf(host, Options{Patience: patience}).Initial); err != want {
				t.Errorf("hash %d: got %v, want %v", own, err, want)
			}
		})
	}
}

func TestRecheckAndCompareWithDoNotReportToTheHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, host, disputed := NewWithT(t), three(1, 2, 3).host(), false
		host.Undecided = func(reason error, _ bool) { t.Error(reason) }
		g.Expect(decide(t, checkerOf(host, Options{Patience: patience}).Recheck)).To(MatchError(context.DeadlineExceeded))

		host.Ask = three(1, 2, 1).host().Ask
		with := func(peer uint64) error {
			return decide(t, func(ctx context.Context) error {
				return checkerOf(host, Options{}).CompareWith(ctx, peer, patience, func(_ error, d bool) { disputed = d })
			})
		}
		g.Expect(with(3)).To(Succeed())
		g.Expect(with(2)).To(MatchError(context.DeadlineExceeded), "the third member does not count")
		g.Expect(disputed).To(BeTrue())
	})
}
