package compare

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/storage/mvcc"

	"quoin.dev/pkg/sleep"
)

// world is a cluster as member 1 sees it, in a bubble with a clock of its own.
type world struct {
	mu          sync.Mutex             // guards what follows
	hashes      map[uint64]mvcc.HashKV // at every revision; a member without one is down
	slow        map[uint64]time.Duration
	compactions []mvcc.HashKV
	leads       bool
	now         int64
	next        []mvcc.HashKV // what member 1 has when it is asked again
	asked       []string
	alarms      []uint64
	differs     int
	readFails   error
	begun       time.Time
	logs        *observer.ObservedLogs
}

const patience = 7 * time.Second

func same(hash uint32) mvcc.HashKV {
	return mvcc.HashKV{Hash: hash, CompactRevision: 5, HashRevision: 10, Revision: 10}
}

// three are three members with these hashes.
func three(one, two, three uint32) *world {
	return &world{hashes: map[uint64]mvcc.HashKV{1: same(one), 2: same(two), 3: same(three)}, slow: map[uint64]time.Duration{}, now: 10, begun: time.Now()}
}

// set changes something of the world while the checker runs.
func (w *world) set(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// get looks at something of it.
func get[T any](w *world, f func() T) T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return f()
}

// hash is that of a member, after as long as it takes.
func (w *world) hash(ctx context.Context, id uint64) (h mvcc.HashKV, ok bool, err error) {
	// Timers that fire at once, in several goroutines of a bubble, can crash the race detector.
	if delay := get(w, func() time.Duration { return w.slow[id] }); delay > 0 {
		if err := sleep.For(ctx, delay); err != nil {
			return h, false, err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	h, ok = w.hashes[id]
	return h, ok, nil
}

// logged returns the messages since the last call.
func (w *world) logged() (messages []string) {
	for _, entry := range w.logs.TakeAll() {
		messages = append(messages, entry.Message)
	}
	return messages
}

const (
	inconsistent = "found data inconsistency with peers"
	skipped      = "failed to get the hash of a peer; skipping it in the corruption check"
)

func (w *world) host() fakeHost {
	core, logs := observer.New(zap.InfoLevel)
	w.logs = logs
	return fakeHost{
		ID:       1,
		Others:   func() []uint64 { return []uint64{2, 3} },
		Revision: func() (int64, error) { return w.now, nil },
		Hash: func(int64) (mvcc.HashKV, error) {
			h, ok, _ := w.hash(context.Background(), 1)
			if !ok {
				return h, mvcc.ErrCompacted
			}
			w.set(func() {
				if len(w.next) > 0 {
					w.hashes[1], w.next = w.next[0], w.next[1:]
				}
			})
			return h, nil
		},
		Compactions: func() []mvcc.HashKV { return get(w, func() []mvcc.HashKV { return w.compactions }) },
		Ask: func(ctx context.Context, id uint64, revision int64) (mvcc.HashKV, error) {
			h, ok, err := w.hash(ctx, id)
			if err != nil {
				return h, err
			}
			w.set(func() { w.asked = append(w.asked, fmt.Sprint(id, " at ", revision, " after ", time.Since(w.begun))) })
			if !ok {
				return h, errors.New("down")
			}
			return h, nil
		},
		ReadIndex: func(context.Context) error { return get(w, func() error { return w.readFails }) },
		Leads:     func() bool { return get(w, func() bool { return w.leads }) },
		Differs:   func() { w.set(func() { w.differs++ }) },
		Alarm: func(_ context.Context, id uint64) error {
			w.set(func() { w.alarms = append(w.alarms, id) })
			return nil
		},
		Logger: zap.New(core),
	}
}

func TestJudge(t *testing.T) {
	other := same(1)
	other.CompactRevision = 6
	old := same(1)
	old.HashRevision = 0 // before etcd 3.6
	for name, c := range map[string]struct {
		members  int           // that vote
		answers  []mvcc.HashKV // of members 2, 3, …; this one has 1
		compared int
		wrong    []uint64
	}{
		"alone":                         {1, nil, 0, nil},
		"all equal":                     {3, []mvcc.HashKV{same(1), old}, 2, nil},
		"one missing":                   {3, []mvcc.HashKV{same(1)}, 1, nil},
		"another differs":               {3, []mvcc.HashKV{same(1), same(2)}, 2, []uint64{3}},
		"this one differs":              {3, []mvcc.HashKV{same(2), same(2)}, 2, []uint64{1}},
		"all differ":                    {3, []mvcc.HashKV{same(2), same(3)}, 2, []uint64{unknownMember}},
		"two of two":                    {2, []mvcc.HashKV{same(2)}, 1, []uint64{unknownMember}},
		"a tie of which one is missing": {3, []mvcc.HashKV{same(2)}, 1, []uint64{unknownMember}},
		"two of five differ, each in its own way": {5, []mvcc.HashKV{same(2), same(1), same(3), same(1)}, 4, []uint64{2, 4}},
		"two of four is not most":                 {4, []mvcc.HashKV{same(2), same(2), same(1)}, 3, []uint64{unknownMember}},
		"another compaction in between":           {3, []mvcc.HashKV{other, same(1)}, 1, nil},
		"learners do not outvote a voter":         {1, []mvcc.HashKV{same(2), same(2)}, 2, []uint64{2, 3}},
		"a learner causes no tie":                 {3, []mvcc.HashKV{same(1), same(2), same(2)}, 3, []uint64{3, 4}},
		"nothing comparable":                      {2, []mvcc.HashKV{other}, 0, nil},
	} {
		t.Run(name, func(t *testing.T) {
			answers := map[uint64]mvcc.HashKV{1: same(1)}
			for i, h := range c.answers {
				answers[uint64(i+2)] = h
			}
			host := fakeHost{ID: 1, Voters: func() []uint64 { return []uint64{1, 2, 3, 4, 5}[:c.members] }}
			v := checkerOf(host, Options{}).countKeys(answers, 10)
			w := NewWithT(t)
			w.Expect(v.compared()).To(Equal(c.compared))
			w.Expect(v.diverged()).To(HaveExactElements(c.wrong))
		})
	}
}

// play runs a checker beside f.
func play(t *testing.T, cluster func() *world, o Options, f func(*GomegaWithT, *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := cluster()
		o.Patience = patience
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		c := checkerOf(w.host(), o)
		go func() {
			c.Run(ctx)
			close(ended)
		}()
		f(NewWithT(t), w)
		cancel()
		<-ended
	})
}

func (w *world) pass(d time.Duration) {
	w.set(func() {}) // what was looked at and changed so far comes before what others do now
	time.Sleep(d)
	synctest.Wait()
}

var compactions = Options{CompactionInterval: time.Minute}

func TestCompactionIsCompared(t *testing.T) {
	play(t, func() *world { return three(1, 1, 1) }, compactions, func(g *GomegaWithT, w *world) {
		w.pass(time.Hour)
		g.Expect(w.asked).To(BeEmpty(), "there is nothing to compare")
		w.set(func() { w.compactions = []mvcc.HashKV{same(9), same(1)} })
		w.set(func() { w.begun = time.Now() })
		w.pass(time.Hour)
		w.set(func() { slices.Sort(w.asked) })
		g.Expect(w.asked).To(Equal([]string{"2 at 10 after 2s", "3 at 10 after 2s"}), "each once, and the newest only")
		g.Expect(w.logged()).To(HaveExactElements("finished compaction hash check"))
		g.Expect(w.alarms).To(BeEmpty())
		g.Expect(w.differs).To(BeZero())
	})
}

// etcd raises no alarm by itself in its default settings; this is what a member does that finds itself different.
func TestMemberThatDiffersLeavesAndSaysSo(t *testing.T) {
	for _, leads := range []bool{true, false} {
		play(t, func() *world { return three(2, 1, 1) }, compactions, func(g *GomegaWithT, w *world) {
			w.set(func() { w.leads = leads })
			w.set(func() { w.compactions = []mvcc.HashKV{same(2)} })
			w.pass(3 * time.Second)
			g.Expect(w.differs).To(Equal(1))
			g.Expect(w.alarms).To(Equal([]uint64{1}))
			g.Expect(w.logged()).To(HaveExactElements(inconsistent))
		})
	}
}

func TestLeaderRaisesTheAlarmForOthers(t *testing.T) {
	play(t, func() *world { return three(1, 1, 2) }, compactions, func(g *GomegaWithT, w *world) {
		w.set(func() { w.compactions = []mvcc.HashKV{same(1)} })
		w.pass(3 * time.Second)
		g.Expect(w.alarms).To(BeEmpty(), "another member leads")
		w.set(func() { w.leads = true })
		again := same(1)
		again.HashRevision = 11
		w.set(func() {
			for id, h := range w.hashes {
				h.HashRevision = 11
				w.hashes[id] = h
			}
		})
		w.set(func() { w.compactions = append(w.compactions, again) })
		w.pass(3 * time.Second)
		g.Expect(w.alarms).To(Equal([]uint64{3}))
		g.Expect(w.differs).To(BeZero())
	})
	play(t, func() *world { return three(1, 2, 3) }, compactions, func(g *GomegaWithT, w *world) {
		w.set(func() { w.compactions = []mvcc.HashKV{same(1)} })
		w.pass(3 * time.Second)
		g.Expect(w.alarms).To(Equal([]uint64{unknownMember}))
		g.Expect(w.differs).To(BeZero())
	})
}

// A member that is down, or has another hash to tell, is asked a few times and then left alone: each question may cost it a
// walk over all its rows.
func TestMissingAnswersAreAskedForAFewTimes(t *testing.T) {
	play(t, func() *world { return three(1, 1, 1) }, compactions, func(g *GomegaWithT, w *world) {
		compacted := same(1)
		compacted.CompactRevision = 10
		w.set(func() { w.hashes[3] = compacted })
		w.set(func() { delete(w.hashes, 2) })
		w.set(func() { w.compactions = []mvcc.HashKV{same(1)} })
		w.set(func() { w.begun = time.Now() })
		w.pass(90 * time.Second)
		w.set(func() { w.hashes[2] = same(1) })
		w.pass(time.Hour)
		w.set(func() { slices.Sort(w.asked) })
		g.Expect(w.asked).To(Equal([]string{
			"2 at 10 after 1m2s", "2 at 10 after 2m2s", "2 at 10 after 2s",
			"3 at 10 after 1m2s", "3 at 10 after 2m2s", "3 at 10 after 2s",
		}))
	})
}

func TestFullComparison(t *testing.T) {
	full := Options{FullInterval: time.Hour}
	for name, c := range map[string]struct {
		prepare func(*world)
		alarms  []uint64
		differs int
	}{
		"all equal":                {func(*world) {}, nil, 0},
		"another differs":          {func(w *world) { w.hashes[2] = same(7) }, []uint64{2}, 0},
		"the leader differs":       {func(w *world) { w.hashes[1] = same(7); w.next = []mvcc.HashKV{same(7)} }, []uint64{1}, 1},
		"the leader does not stay": {func(w *world) { w.next = []mvcc.HashKV{same(7)} }, []uint64{1}, 1},
		"a member is ahead of all": {func(w *world) { h := same(1); h.Revision = 11; w.hashes[3] = h }, []uint64{3}, 0},
		"its compaction is ahead":  {func(w *world) { h := same(1); h.CompactRevision = 6; w.hashes[3] = h }, []uint64{3}, 0},
		"its compaction is behind": {func(w *world) { h := same(7); h.CompactRevision = 4; w.hashes[3] = h }, nil, 0},
		"it is ahead and differs":  {func(w *world) { h := same(7); h.Revision = 11; w.hashes[3] = h }, []uint64{3}, 0},
		"there is no quorum":       {func(w *world) { w.hashes[2] = same(7); w.readFails = errors.New("no quorum") }, nil, 0},
		"another member leads":     {func(w *world) { w.hashes[2] = same(7); w.leads = false }, nil, 0},
		"one is down, one differs": {func(w *world) { w.hashes[2] = same(7); delete(w.hashes, 3) }, []uint64{unknownMember}, 0},
		"a peer restarted after a compaction of the latest revision": {func(w *world) {
			w.compactions, w.hashes[3] = []mvcc.HashKV{same(1)}, mvcc.HashKV{Hash: 7, CompactRevision: 10, HashRevision: 10, Revision: 10}
		}, nil, 0},

		"it is compacted meanwhile": {func(w *world) { w.hashes[2] = same(7); delete(w.hashes, 1) }, nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func() *world { return three(1, 1, 1) }, full, func(g *GomegaWithT, w *world) {
				w.set(func() { w.leads = true })
				w.set(func() { c.prepare(w) })
				w.pass(time.Hour + time.Minute)
				g.Expect(w.alarms).To(Equal(c.alarms))
				g.Expect(w.differs).To(Equal(c.differs))
			})
		})
	}
}

func TestSingleMemberHashesNothingAtStartup(t *testing.T) {
	h := three(1, 1, 1).host()
	h.Others = func() []uint64 { return nil }
	h.Hash = func(int64) (mvcc.HashKV, error) { return mvcc.HashKV{}, errors.New("hashed") }
	NewWithT(t).Expect(checkerOf(h, Options{}).Initial(t.Context())).To(Succeed())
}

func TestTieWaitsForAMissingHash(t *testing.T) {
	for _, c := range []struct {
		leads, arrives bool
		alarms         []uint64
	}{{true, true, []uint64{2}}, {true, false, []uint64{unknownMember}}, {false, false, nil}} {
		play(t, func() *world { return three(1, 2, 1) }, compactions, func(g *GomegaWithT, w *world) {
			w.set(func() { w.leads, w.compactions = c.leads, []mvcc.HashKV{same(1)}; delete(w.hashes, 3) })
			w.pass(3 * time.Second)
			if c.arrives {
				w.set(func() { w.hashes[3] = same(1) })
			}
			w.pass(time.Minute)
			g.Expect(w.alarms).To(Equal(c.alarms))
		})
	}
}

func TestFullComparisonLogsItsResult(t *testing.T) {
	g, w := NewWithT(t), three(1, 1, 1)
	host := w.host()
	host.Alarm = func(context.Context, uint64) error { return io.EOF }
	check := func() { checkerOf(host, Options{Patience: time.Hour}).checkFull(t.Context()) }
	check()
	g.Expect(w.logged()).To(HaveExactElements("finished the periodic corruption check"))

	w.hashes[1] = same(7)
	check()
	fields := w.logs.All()[0].ContextMap()
	g.Expect(fields["hashes"]).To(ConsistOf("1 (local): 7", "2: 1", "3: 1"))
	g.Expect(fields["different-members"]).To(ConsistOf("1"))
	g.Expect(w.logged()).To(HaveExactElements(inconsistent, "failed to raise the CORRUPT alarm"))

	w.hashes[1] = same(1)
	delete(w.hashes, 3)
	check()
	g.Expect(w.logged()).To(HaveExactElements(skipped, "finished the periodic corruption check"))
}

// failCall makes one call for the local revision, the local hash or a read index fail. The first call is number 0.
func failCall(w *world, h fakeHost, number int, err error) fakeHost {
	fails := func() error {
		return get(w, func() error { number--; return map[int]error{-1: err}[number] })
	}
	hash := h.Hash
	h.Revision = func() (int64, error) { return w.now, fails() }
	h.ReadIndex = func(context.Context) error { return fails() }
	h.Hash = func(revision int64) (mvcc.HashKV, error) {
		own, _ := hash(revision)
		return own, fails()
	}
	return h
}

func TestLocalFailureRaisesNoAlarm(t *testing.T) {
	for call := range 5 {
		for _, err := range []error{io.EOF, mvcc.ErrCompacted} {
			synctest.Test(t, func(t *testing.T) {
				g, w := NewWithT(t), three(2, 1, 1)
				checkerOf(failCall(w, w.host(), call, err), Options{Patience: patience}).checkFull(t.Context())
				synctest.Wait()
				g.Expect(w.alarms).To(BeEmpty(), "call %d: %v", call, err)
				warnings := w.logs.FilterMessageSnippet("failed to run the periodic corruption check").Len()
				g.Expect(warnings == 1).To(Equal(call > 0 && err == io.EOF), "call %d: %v", call, err)
			})
		}
	}
}

// Members that ran a compaction and members that restarted since have different hashes for its revision.
func TestFullComparisonAvoidsTheRevisionOfACompaction(t *testing.T) {
	for now, want := range map[int64]string{10: "2 at 0 ", 11: "2 at 11 "} {
		w := three(1, 1, 1)
		w.now, w.compactions = now, []mvcc.HashKV{same(1)}
		checkerOf(w.host(), Options{Patience: time.Hour}).checkFull(t.Context())
		NewWithT(t).Expect(w.asked).To(ContainElement(HavePrefix(want)))
	}
}

func TestZeroIntervalDisablesCompactionChecks(t *testing.T) {
	play(t, func() *world { return three(2, 1, 1) }, Options{}, func(g *GomegaWithT, w *world) {
		w.set(func() { w.compactions = []mvcc.HashKV{same(2)} })
		w.pass(time.Minute)
		g.Expect(w.asked).To(BeEmpty())
	})
}

func TestLatestHashOfAnOldPeerIsOfItsCurrentRevision(t *testing.T) {
	w := three(1, 1, 1)
	w.hashes[2] = mvcc.HashKV{Hash: 2, CompactRevision: 5, Revision: 11} // before etcd 3.6
	c := checkerOf(w.host(), Options{})
	NewWithT(t).Expect(c.hashAt(latestRevision, c.full)(t.Context(), 2)).To(HaveField("HashRevision", int64(11)))
}

func TestCollectCancelsTheRequestsThatItDoesNotAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := make(chan context.Context, 1)
		ask := func(ctx context.Context, _ uint64) (int, error) { requests <- ctx; return 0, nil }
		collect(t.Context(), []uint64{2}, ask, within[int](0))
		NewWithT(t).Expect((<-requests).Err()).To(MatchError(context.Canceled))
	})
}
