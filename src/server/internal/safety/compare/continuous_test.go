package compare

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/errs"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

const runningInterval = 5 * time.Second

// busyWorld is a world whose members compare continuously. world.mu guards its fields.
type busyWorld struct {
	*world
	applied uint64
	empty   bool // no key exists
	writing bool // each look at applied finds a new entry
	leader  uint64
	etcd    []uint64
	states  map[uint64]apply.Digest
	reads   int // of a whole database
}

func (w *busyWorld) host() fakeHost {
	h := w.world.host()
	own, ask := h.Hash, h.Ask
	h.RunningHash = own
	h.AskRunning = func(ctx context.Context, id uint64, revision int64) (mvcc.HashKV, error) {
		hash, err := ask(ctx, id, revision)
		if err == nil && hash.Revision < revision {
			return mvcc.HashKV{}, mvcc.ErrFutureRevision
		}
		return hash, err
	}
	h.Hash = func(revision int64) (mvcc.HashKV, error) {
		w.set(func() { w.reads++ })
		return own(revision)
	}
	h.Applied = func() uint64 {
		return get(w.world, func() uint64 {
			if w.writing {
				w.applied++
			}
			return w.applied
		})
	}
	h.State = func(uint64) (apply.Digest, error) {
		return get(w.world, func() apply.Digest { return w.states[1] }), nil
	}
	h.AskState = func(_ context.Context, id, _ uint64) (s apply.Digest, err error) {
		w.set(func() {
			state, applied := w.states[id]
			if s = state; slices.Contains(w.etcd, id) {
				err = errs.ErrNoState
			} else if !applied {
				err = errors.New("down or behind")
			}
		})
		return s, err
	}
	h.HasKeys = func(int64) bool { return !w.empty }
	h.Leader = func() uint64 { return w.leader }
	h.RunsEtcd = func(id uint64) bool { return slices.Contains(w.etcd, id) }
	return h
}

func (w *busyWorld) takeDown(id uint64) {
	delete(w.hashes, id)
	delete(w.states, id)
}

// compareContinuously runs f beside member 1, which leads three equal members unless prepare changes that.
func compareContinuously(t *testing.T, name string, prepare func(*busyWorld), f func(*WithT, *busyWorld)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := &busyWorld{world: three(1, 1, 1), applied: 1, leader: 1, states: map[uint64]apply.Digest{1: {}, 2: {}, 3: {}}}
			prepare(w)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go checkerOf(w.host(), Options{Patience: patience, RunningInterval: runningInterval}).Run(ctx)
			f(NewWithT(t), w)
		})
	})
}

func TestWrongDataIsFoundWithinSeconds(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*busyWorld)
		alarms  []uint64
		differs bool
	}{
		"a follower's value": {prepare: func(w *busyWorld) { w.hashes[3] = same(2) }, alarms: []uint64{3}},
		"the leader's value": {prepare: func(w *busyWorld) { w.hashes[1] = same(2) }, alarms: []uint64{1}, differs: true},
		"a follower's users": {prepare: func(w *busyWorld) { w.states[2] = apply.Digest{Auth: 1} }, alarms: []uint64{2}},
		"a follower's extra write": {
			prepare: func(w *busyWorld) {
				w.hashes[3] = mvcc.HashKV{Hash: 1, CompactRevision: 5, HashRevision: 10, Revision: 11}
			},
			alarms: []uint64{3},
		},
		"a follower's missing write": {
			prepare: func(w *busyWorld) {
				w.hashes[3] = mvcc.HashKV{Hash: 2, CompactRevision: 5, HashRevision: 9, Revision: 9}
			},
			alarms: []uint64{3},
		},
		"an etcd peer's value": {prepare: func(w *busyWorld) { w.etcd, w.hashes[3] = []uint64{3}, same(2) }, alarms: []uint64{3}},
		"this member's value, while etcd leads": {
			prepare: func(w *busyWorld) { w.leader, w.etcd, w.hashes[1] = 2, []uint64{2, 3}, same(2) },
			alarms:  []uint64{1}, differs: true,
		},
	} {
		compareContinuously(t, name, c.prepare, func(g *WithT, w *busyWorld) {
			w.pass(2 * runningInterval)
			g.Expect(w.alarms).To(Equal(c.alarms))
			g.Expect(w.differs > 0).To(Equal(c.differs))
			g.Expect(w.reads).To(BeZero(), "the database is not read")
		})
	}
}

func TestHealthyMembersCauseNoAlarmAndNoLogLine(t *testing.T) {
	for name, prepare := range map[string]func(*busyWorld){
		"all equal":                          func(*busyWorld) {},
		"one is down":                        func(w *busyWorld) { w.takeDown(3) },
		"one hangs":                          func(w *busyWorld) { w.slow[3] = time.Hour },
		"no quorum":                          func(w *busyWorld) { w.readFails = io.EOF },
		"one runs etcd":                      func(w *busyWorld) { w.etcd = []uint64{3} },
		"etcd still compacts an empty store": func(w *busyWorld) { w.empty, w.etcd, w.hashes[3] = true, []uint64{3}, same(2) },
		"one glitch":                         func(w *busyWorld) { w.hashes[1], w.next = same(2), []mvcc.HashKV{same(1)} },
		"one compacts": func(w *busyWorld) {
			w.hashes[3] = mvcc.HashKV{Hash: 2, CompactRevision: 8, HashRevision: 10, Revision: 10}
		},
		"this compacted": func(w *busyWorld) { delete(w.hashes, 1) },
		"one is behind": func(w *busyWorld) {
			delete(w.states, 3)
			w.hashes[3] = mvcc.HashKV{Hash: 2, CompactRevision: 5, HashRevision: 9, Revision: 9}
		},
	} {
		compareContinuously(t, name, func(w *busyWorld) { w.writing = true; prepare(w) }, func(g *WithT, w *busyWorld) {
			w.pass(time.Hour)
			g.Expect(w.alarms).To(BeEmpty())
			g.Expect(w.differs).To(BeZero())
			g.Expect(w.logged()).To(BeEmpty())
		})
	}
}

func TestNothingIsComparedWhileNothingIsApplied(t *testing.T) {
	compareContinuously(t, "leader", func(*busyWorld) {}, func(g *WithT, w *busyWorld) {
		w.pass(time.Hour)
		g.Expect(w.asked).To(HaveLen(2))
		w.set(func() { w.applied++ })
		w.pass(time.Hour)
		g.Expect(w.asked).To(HaveLen(4))
	})
	compareContinuously(t, "follower", func(w *busyWorld) { w.leader, w.writing = 2, true }, func(g *WithT, w *busyWorld) {
		w.pass(time.Hour)
		g.Expect(w.asked).To(BeEmpty())
	})
}

func TestPeerThatReturnsToAnIdleClusterIsCompared(t *testing.T) {
	compareContinuously(t, "wrong", func(w *busyWorld) { w.takeDown(3) }, func(g *WithT, w *busyWorld) {
		w.pass(time.Hour)
		w.set(func() { w.hashes[3], w.states[3] = same(2), apply.Digest{} })
		w.pass(2 * runningInterval)
		g.Expect(w.alarms).To(Equal([]uint64{3}))
	})
}

func TestComparisonsTakeLessThanAHundredthOfTheTime(t *testing.T) {
	const hashing, period = 100 * time.Millisecond, 24 * time.Hour
	for name, c := range map[string]struct {
		prepare func(*busyWorld)
		askers  int
	}{
		"many keys":  {prepare: func(w *busyWorld) { w.slow[1] = hashing }, askers: 1},
		"etcd peer":  {prepare: func(w *busyWorld) { w.etcd, w.slow[3] = []uint64{3}, hashing }, askers: 1},
		"etcd leads": {prepare: func(w *busyWorld) { w.leader, w.etcd, w.slow[3] = 3, []uint64{3}, hashing }, askers: 2},
	} {
		compareContinuously(t, name, func(w *busyWorld) { w.writing = true; c.prepare(w) }, func(g *WithT, w *busyWorld) {
			w.pass(period)
			rounds := c.askers * len(w.asked) / 2
			g.Expect(time.Duration(rounds) * hashing).To(And(BeNumerically("<", period/100), BeNumerically(">", period/200)))
		})
	}
}

func TestLargeEtcdPeerIsRarelyStalled(t *testing.T) {
	large := func(w *busyWorld) { w.writing, w.etcd, w.slow[3] = true, []uint64{3}, 3*time.Second }
	compareContinuously(t, "3 s for a hash", large, func(g *WithT, w *busyWorld) {
		w.pass(10 * time.Hour)
		g.Expect(len(w.asked) / 2).To(Equal(10))
	})
}

func TestDistantOrHungPeerDoesNotDelayComparisons(t *testing.T) {
	for name, delay := range map[string]time.Duration{"distant": time.Second, "hung": time.Hour} {
		compareContinuously(t, name, func(w *busyWorld) { w.writing, w.slow[3] = true, delay }, func(g *WithT, w *busyWorld) {
			w.pass(10 * time.Minute)
			w.set(func() { w.hashes[2], w.slow[3] = same(2), 0 })
			w.pass(30 * time.Second)
			g.Expect(w.alarms).To(Equal([]uint64{2}))
		})
	}
}

func TestContinuousTieWaitsForTheMissingVoter(t *testing.T) {
	for name, c := range map[string]struct {
		returns bool
		alarms  []uint64
	}{
		"it returns":    {returns: true, alarms: []uint64{2}},
		"it stays down": {alarms: []uint64{unknownMember}},
	} {
		compareContinuously(t, name, func(w *busyWorld) { w.hashes[2] = same(2); w.takeDown(3) }, func(g *WithT, w *busyWorld) {
			w.pass(2 * runningInterval)
			if c.returns {
				w.set(func() { w.hashes[3], w.states[3] = same(1), apply.Digest{} })
			}
			w.pass(30 * time.Second)
			g.Expect(w.alarms).To(Equal(c.alarms))
		})
	}
}

func TestAdvisoryDifferenceIsLoggedOnce(t *testing.T) {
	compareContinuously(t, "salts", func(w *busyWorld) { w.writing, w.states[2] = true, apply.Digest{Advisory: 1} }, func(g *WithT, w *busyWorld) {
		w.pass(time.Hour)
		g.Expect(w.logged()).To(HaveExactElements(HavePrefix("a peer has other password hashes")))
		g.Expect(w.alarms).To(BeEmpty())
	})
}
