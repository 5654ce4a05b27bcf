package corrupt

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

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
		"this one differs":                 {hashes: [3]uint32{2, 1, 1}, want: ErrDiffers},
		"another differs":                  {hashes: [3]uint32{1, 1, 2}},
		"all differ":                       {hashes: [3]uint32{1, 2, 3}, want: undecided, disputed: true},
		"one is down and the other agrees": {hashes: [3]uint32{1, 1, 1}, prepare: down(2)},
		"one against one":                  {hashes: [3]uint32{1, 1, 2}, prepare: down(2), want: undecided, disputed: true},
		"one against one, until the third agrees": {hashes: [3]uint32{1, 1, 2}, prepare: down(2), disputed: true, took: time.Minute,
			later: func(w *world) { w.hashes[2] = same(1) }},
		"one against one, until the third disagrees": {hashes: [3]uint32{1, 1, 2}, prepare: down(2), disputed: true, took: time.Minute,
			later: func(w *world) { w.hashes[2] = same(2) }, want: ErrDiffers},
		"no comparison succeeds":                {hashes: [3]uint32{1, 1, 1}, prepare: down(2, 3), want: undecided},
		"compacted all the time":                {hashes: [3]uint32{1, 1, 1}, prepare: down(1), want: undecided},
		"the others have more revisions":        {hashes: [3]uint32{1, 1, 1}, prepare: ahead, want: ErrDiffers, disputed: true},
		"learners do not outvote a voter":       {hashes: [3]uint32{1, 2, 2}, voters: []uint64{1}},
		"a learner needs the voters":            {hashes: [3]uint32{1, 2, 1}, voters: []uint64{2}, want: ErrDiffers},
		"a majority need not wait for the rest": {hashes: [3]uint32{1, 1, 1}, prepare: func(w *world) { w.slow[3] = 2 * time.Hour }},
		"a slow peer gets more time": {hashes: [3]uint32{1, 1, 1}, took: 52 * time.Second,
			prepare: func(w *world) { delete(w.hashes, 2); w.slow[3] = 24 * time.Second }},
		"a large store takes longer, and the others may": {hashes: [3]uint32{2, 1, 1}, took: 55 * time.Second, want: ErrDiffers,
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
				err := New(host, Options{Patience: patience}).Initial(ctx)
				if c.want == nil {
					g.Expect(err).NotTo(HaveOccurred())
				} else {
					g.Expect(err).To(MatchError(c.want))
				}
				if c.want == undecided {
					g.Expect(reason).To(MatchError(ErrUnconfirmed))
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
		NewWithT(t).Expect(New(host, Options{Patience: patience}).Initial(t.Context())).To(Succeed())
	})
}

func TestInitialEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, w := NewWithT(t), three(1, 1, 1)
		w.slow[1] = time.Hour
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		g.Expect(New(w.host(), Options{Patience: patience}).Initial(ctx)).To(MatchError(context.DeadlineExceeded))
		time.Sleep(2 * time.Hour) // the hash ends by itself
	})
}
