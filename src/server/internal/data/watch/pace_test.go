package watch

import (
	"math"
	"runtime"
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
		(&syncer{hub: s.hub}).pass()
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

func TestLiveEventsFlowWhileACrowdWaits(t *testing.T) {
	for _, history := range []int{1, 2 * visitsPerSlice / crowdStreams} { // the step pauses while it wakes, and while it matches
		w, s := NewWithT(t), newManualBench(t)
		var want []int64
		for range history {
			want = append(want, s.put("a", ""))
		}
		streams, live := s.crowd(crowdStreams, on("a", 2)), s.watching(on("a", 0))
		finish := s.passWhileBusy()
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

func TestPauseEnds(t *testing.T) {
	const work, readBytes, early = 10 * time.Millisecond, 64 << 10, 5 * time.Millisecond
	var waiting atomic.Int64
	publish := func(bytes int) func(*Hub) {
		s := newBench(t)
		s.put("a", string(make([]byte, bytes)))
		return func(h *Hub) { h.Publish(s.history) }
	}
	for name, c := range map[string]struct {
		event func(*Hub) // happens early in the pause
		want  time.Duration
	}{
		"at its bound despite a few writes":  {publish(readBytes / 4), pausesPerWork * work},
		"before the writers outrun the step": {publish(readBytes / 2), early},
		"when the CPUs are free":             {func(*Hub) { waiting.Store(0) }, early},
		"when the hub is closed":             {(*Hub).Close, early},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, h := NewWithT(t), New(zap.NewNop())
				defer h.Close()
				h.inbox.watched.Store(true)
				waiting.Store(math.MaxInt32)
				h.waiting = func() int { return int(waiting.Load()) }
				pace := h.newPacer(readBytes)
				time.Sleep(work)
				time.AfterFunc(early, func() { c.event(h) })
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
