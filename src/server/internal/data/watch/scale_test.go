package watch

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestManyWatchersCatchUp has enough watchers for passes of several steps that release the lock. Writes, cancellations and
// replacements of the store go on meanwhile. Each watcher must get exactly the revisions of its key from its start on.
func TestManyWatchersCatchUp(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 3))
	const watchers, keys, before, last = 6 * watchersPerLock, 200, 3000, 6000
	s := newBench(t)
	write := func() { s.put(fmt.Sprint((s.store.Revision()+1)%keys), string(make([]byte, 500))) }
	for s.store.Revision() < before {
		write()
	}
	stream := s.stream()
	want := map[int64]int64{} // the next revision of each unfinished watcher
	s.hub.Detach()
	for id := range int64(watchers) {
		want[id] = 2 + rng.Int64N(before+keys)
		check(t, s.watch(stream, Options{Key: fmt.Append(nil, want[id]%keys), Start: want[id]}))
	}
	s.hub.Attach(s.store)
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for s.store.Revision() < last {
			switch n := rng.IntN(500); {
			case n == 0:
				s.hub.Detach()
				write()
				s.hub.Attach(s.store)
			case n < 50:
				stream.Cancel(rng.Int64N(watchers), 0)
				stream.Progress()
				time.Sleep(100 * time.Microsecond)
			default:
				write()
			}
		}
	})
	for len(want) > 0 {
		r := s.next(stream)
		if r.ID == -1 && r.Revision >= slices.Min(slices.Collect(maps.Values(want))) {
			t.Fatalf("progress to revision %d overtook an event", r.Revision)
		}
		for _, e := range events(t, r) {
			if e.Kv.ModRevision != want[r.ID] {
				t.Fatalf("watcher %d got revision %d, want %d", r.ID, e.Kv.ModRevision, want[r.ID])
			}
			want[r.ID] += keys
		}
		if r.Canceled || want[r.ID] > last {
			delete(want, r.ID)
		}
	}
}

// TestNearWatchersDoNotWaitForFarOnes drives the passes by hand.
func TestNearWatchersDoNotWaitForFarOnes(t *testing.T) {
	s := newBench(t)
	for range 12 {
		s.put("other", string(make([]byte, stepBytes)))
	}
	inStore := s.put("a", "1")
	check(t, s.watch(s.stream(), Options{Key: []byte("a")})) // changes are kept in memory from now on
	inMemory := s.put("a", "2")
	s.settle()
	s.hub.stop()
	s.hub.loops.Wait()
	s.hub.ctx = t.Context()
	for _, start := range []int64{1, inStore, inMemory} {
		check(t, s.watch(s.stream(), Options{Key: []byte("a"), Start: start}))
	}
	passes := s.hub.newSyncer()
	for _, want := range []int{3, 2, 1} {
		passes.pass()
		if got := s.hub.Counts().Behind; got != want {
			t.Fatalf("%d watchers are behind, want %d", got, want)
		}
	}
}

// TestTickOfManyWatchers: notifications are queued in portions, and none follows the cancellation of its watcher.
func TestTickOfManyWatchers(t *testing.T) {
	s := newBench(t)
	stream := s.stream()
	const watchers = 3 * streamReplies
	for id := range int64(watchers) {
		check(t, s.watch(stream, Options{Key: []byte("a"), Progress: true}))
		s.created(stream, id)
	}
	stream.Tick()
	if stream.control != notificationsAtOnce {
		t.Fatalf("%d notifications are queued", stream.control)
	}
	stream.Cancel(stream.progress.idle[0].id, 1)
	seen := map[int64]bool{}
	for range watchers {
		seen[s.next(stream).ID] = true
	}
	if len(seen) != watchers {
		t.Fatalf("%d of %d watchers got a reply", len(seen), watchers)
	}
	s.silent(stream)
	stream.TickEvery(time.Millisecond)
	for range 2 * watchers {
		s.next(stream)
	}
}

// TestWatchAfterClose: a request that races with the end of its stream leaves no watcher behind.
func TestWatchAfterClose(t *testing.T) {
	s := newBench(t)
	stream := s.hub.NewStream()
	stream.Close()
	check(t, s.watch(stream, Options{Key: []byte("a")}))
	if n := s.hub.Counts().Watchers; n != 0 {
		t.Fatalf("%d watchers", n)
	}
}

func TestYieldLetsOthersTakeTheLock(t *testing.T) {
	var h Hub
	var entered atomic.Bool
	h.mu.Lock()
	defer h.mu.Unlock()
	go func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		entered.Store(true)
	}()
	for !entered.Load() {
		for range watchersPerLock {
			if entered.Load() {
				t.Fatal("the lock was released early")
			}
			h.yield()
		}
		if h.sinceYield != 0 {
			t.Fatalf("the lock was kept for %d watchers", h.sinceYield)
		}
	}
}

// With a million watchers, a loop that kept the lock would delay all events for a long time.
func TestLoopsOverWatchersAndStreamsYield(t *testing.T) {
	const watchers = 10
	s := newManualBench(t)
	past := s.put("a", "1")
	stream := s.hub.NewStream()
	s.add(stream, bystanders(watchers, past)...)
	future := s.watching(bystanders(watchers, past+1)...)
	s.put("a", "2")
	s.hub.dispatchRound()
	passes := s.hub.newSyncer()
	for _, loop := range []struct {
		name   string
		run    func()
		visits int
	}{
		{"counts", func() { s.hub.Counts() }, 2},
		{"compaction", s.hub.cancelCompacted, 1 + watchers},
		{"start of a pass", func() { passes.plan() }, 1 + 2*watchers},
		{"end of a pass", passes.finish, watchers},
		{"progress", future.Progress, watchers},
		{"tick", stream.Tick, watchers},
		{"resume", func() { stream.PrepareResume(t.Context()) }, watchers},
		{"close", stream.Close, watchers},
	} {
		s.hub.sinceYield = 0
		if loop.run(); s.hub.sinceYield < loop.visits {
			t.Errorf("%s: %d of %d visits count towards releasing the lock", loop.name, s.hub.sinceYield, loop.visits)
		}
	}
}

// BenchmarkMillionWatchers reports how long each operation on a million watchers of one stream takes, and the longest wait for the
// hub's lock meanwhile.
func BenchmarkMillionWatchers(b *testing.B) {
	const watchers = 1_000_000
	for b.Loop() {
		s := newBench(b)
		stream := s.hub.NewStream()
		replies := func(n int64, request func(i int64)) {
			for i := range n {
				request(i)
				_, err := stream.Next(b.Context(), nil)
				check(b, err)
			}
		}
		timePhase(b, s.hub, "create", func() {
			replies(watchers, func(i int64) { check(b, s.watch(stream, Options{Key: fmt.Appendf(nil, "%032d", i), Progress: true})) })
		})
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		b.ReportMetric(float64(stats.HeapAlloc)/watchers, "B/watcher")
		timePhase(b, s.hub, "progress", func() { replies(1, func(int64) { stream.Progress() }) })
		timePhase(b, s.hub, "tick", func() {
			stream.Tick()
			replies(watchers, func(int64) {})
		})
		timePhase(b, s.hub, "detach", s.hub.Detach)
		for range 20_000 {
			s.put("other", string(make([]byte, 256)))
		}
		timePhase(b, s.hub, "catchup", func() {
			for s.hub.Attach(s.store); s.hub.Counts().Behind > 0; time.Sleep(time.Millisecond) {
				s.put("other", "")
			}
		})
		timePhase(b, s.hub, "cancel", func() { replies(watchers/2, func(i int64) { stream.Cancel(i, 1) }) })
		timePhase(b, s.hub, "close", stream.Close)
	}
}

func timePhase(b *testing.B, h *Hub, name string, run func()) {
	b.Helper()
	ctx, cancel := context.WithCancel(b.Context())
	var longest time.Duration
	var probe sync.WaitGroup
	probe.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
			began := time.Now()
			h.Counts()
			longest = max(longest, time.Since(began))
		}
	})
	began := time.Now()
	run()
	b.ReportMetric(time.Since(began).Seconds()*1000, name+"-ms")
	cancel()
	probe.Wait()
	b.ReportMetric(longest.Seconds()*1000, name+"-wait-ms")
}
