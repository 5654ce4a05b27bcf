package watch

import (
	"math"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
)

// crowd returns streams with one watcher each, none of which is signaled.
func (s *bench) crowd(n int, o Options) (streams []*Stream) {
	for range n {
		stream := s.watching(o)
		signaled(stream.wake)
		streams = append(streams, stream)
	}
	return streams
}

// passWhileBusy starts a pass while all CPUs are busy. It returns once the pass has noticed that, or has ended. finish frees the CPUs,
// and waits for the pass.
func (s *bench) passWhileBusy() (finish func()) {
	noticed, idle, ended := make(chan struct{}, 1), make(chan struct{}), make(chan struct{})
	s.hub.waiting = func() int {
		signal(noticed)
		<-idle
		return 0
	}
	go func() {
		defer close(ended)
		s.hub.newSyncer().pass()
	}()
	select {
	case <-noticed:
	case <-ended:
	}
	finish = sync.OnceFunc(func() {
		close(idle)
		<-ended
	})
	s.t.Cleanup(finish)
	return finish
}

// awake consumes the signals of the streams, and returns their number.
func awake(streams []*Stream) (n int) {
	for _, stream := range streams {
		if signaled(stream.wake) {
			n++
		}
	}
	return n
}

func TestOnlyACrowdWaitsForBusyCPUs(t *testing.T) {
	for n, atOnce := range map[int]int{crowdStreams - 1: crowdStreams - 1, crowdStreams: wakesPerSlice} {
		w, s := NewWithT(t), newManualBench(t)
		streams := s.crowd(n, on("a", s.put("a", "1")))
		finish := s.passWhileBusy()
		w.Expect(awake(streams)).To(Equal(atOnce), "of %d streams", n)
		finish()
		w.Expect(awake(streams)).To(Equal(n - atOnce))
		for _, stream := range streams {
			w.Expect(s.revisions(stream)).To(Equal(map[int64][]int64{0: {2}}))
		}
	}
}

func TestStreamsThatShareFewEventsAreNoCrowd(t *testing.T) {
	for perKey, atOnce := range map[int]int{crowdFanOut / 2: crowdStreams, crowdFanOut: wakesPerSlice} {
		s := newManualBench(t)
		var streams []*Stream
		for i := range crowdStreams / perKey {
			key := strconv.Itoa(i)
			s.put(key, "")
			streams = append(streams, s.crowd(perKey, on(key, 2))...)
		}
		s.passWhileBusy()
		NewWithT(t).Expect(awake(streams)).To(Equal(atOnce), "with %d streams for each key", perKey)
	}
}

func TestLiveEventsFlowWhileACrowdWaits(t *testing.T) {
	// The step pauses while it wakes, and while it matches.
	for history, woken := range map[int]int{1: wakesPerSlice, 2 * visitsPerSlice / crowdStreams: 0} {
		w, s := NewWithT(t), newManualBench(t)
		var want []int64
		for range history {
			want = append(want, s.put("a", ""))
		}
		streams, live := s.crowd(crowdStreams, on("a", 2)), s.watching(on("a", 0))
		finish := s.passWhileBusy()
		w.Expect(awake(streams)).To(Equal(woken))
		latest := s.put("a", "")
		want = append(want, latest)
		s.hub.dispatchRound()
		w.Expect(s.revisions(live)).To(Equal(map[int64][]int64{0: {latest}}))
		finish()
		s.catchUp()
		for _, stream := range streams {
			w.Expect(s.revisions(stream)).To(Equal(map[int64][]int64{0: want}))
		}
	}
}

func TestLongPauseEndsThePass(t *testing.T) {
	for slice, endsEarly := range map[time.Duration]bool{0: false, maxPassPauses: true} {
		s := newManualBench(t)
		s.put("a", string(make([]byte, stepBytes))) // one step
		s.put("other", "")
		idle := s.watching(slices.Repeat([]Options{on("idle", 2)}, watchersPerStep)...) // enough for two steps
		s.crowd(crowdStreams, on("a", 2))
		synctest.Test(t, func(*testing.T) {
			s.hub.waiting = func() int {
				time.Sleep(slice)
				return 0
			}
			s.hub.newSyncer().pass()
		})
		if behind := idle.Lag().Behind; (behind > 0) != endsEarly {
			t.Errorf("after pauses of %v, %d watchers are still behind", slice, behind)
		}
	}
}

func TestCrowdPausesUntilTheCPUsAreFree(t *testing.T) {
	// wokenWhileBusy returns the streams that were woken before each of two counts that find the CPUs busy.
	wokenWhileBusy := func() (woken []int) {
		s := newManualBench(t)
		streams := s.crowd(crowdStreams, on("a", s.put("a", "1")))
		s.hub.waiting = func() int {
			if len(woken) == 2 {
				return 0
			}
			woken = append(woken, awake(streams))
			return math.MaxInt
		}
		s.hub.newSyncer().pass()
		return woken
	}
	// A step that loses its CPU during the first count has used up its pauses.
	NewWithT(t).Eventually(wokenWhileBusy, patience).Should(Equal([]int{wakesPerSlice, 0}))
}

func TestPauseEnds(t *testing.T) {
	const work, readBytes, early = 10 * time.Millisecond, 64 << 10, 5 * time.Millisecond
	nothing := func(*Hub) {}
	var waiting atomic.Int64
	publish := func(bytes int) func(*Hub) {
		s := newBench(t)
		s.put("a", string(make([]byte, bytes)))
		return func(h *Hub) { h.Publish(s.history) }
	}
	for name, c := range map[string]struct {
		before, during func(*Hub) // happen before the step, and early in its pause
		work           time.Duration
		want           time.Duration
	}{
		"at its bound despite a few writes":           {nothing, publish(readBytes / readsPerWrite / 2), work, pausesPerWork * work},
		"at the absolute bound after long work":       {nothing, nothing, maxStepPauses, maxStepPauses},
		"before the writers outrun the step":          {nothing, publish(readBytes / readsPerWrite), work, early},
		"at once if the writers gained between steps": {publish(readBytes / readsPerWrite), nothing, work, 0},
		"when the CPUs are free":                      {nothing, func(*Hub) { waiting.Store(0) }, work, early},
		"when the hub is closed":                      {nothing, (*Hub).Close, work, early},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, h := NewWithT(t), New(zap.NewNop())
				defer h.Close()
				h.inbox.watched.Store(true)
				waiting.Store(math.MaxInt32)
				h.waiting = func() int { return int(waiting.Load()) }
				pace := h.newPacer()
				c.before(h)
				pace.begin(readBytes)
				time.Sleep(c.work)
				time.AfterFunc(early, func() { c.during(h) })
				start := time.Now()
				pace.giveWay()
				pace.giveWay() // a pause earns no further one
				w.Expect(time.Since(start)).To(BeNumerically("~", c.want, pausePoll))
			})
		})
	}
}

func TestGoroutinesWithoutACPUCountAsWaiting(t *testing.T) {
	const excess = 8
	var done atomic.Bool
	var spinners sync.WaitGroup
	defer spinners.Wait()
	defer done.Store(true)
	for range runtime.GOMAXPROCS(0) + excess {
		spinners.Go(func() {
			for !done.Load() {
				runtime.Gosched()
			}
		})
	}
	NewWithT(t).Eventually(waitingGoroutines, patience).Should(BeNumerically(">=", excess))
}
