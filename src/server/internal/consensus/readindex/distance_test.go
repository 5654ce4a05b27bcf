package readindex

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
)

// respondAfter responds to the nth request after roundTrip(n), and counts the requests that were sent while another was in flight.
func (a *asked) respondAfter(roundTrip func(n int) time.Duration) (overlapping *atomic.Int64) {
	overlapping = new(atomic.Int64)
	var inFlight atomic.Int64
	go func() {
		for n := 0; ; n++ {
			select {
			case token := <-a.questions:
				if inFlight.Add(1) > 1 {
					overlapping.Add(1)
				}
				time.AfterFunc(roundTrip(n), func() {
					inFlight.Add(-1)
					a.reply(token, 1)
				})
			case <-a.ended:
				return
			}
		}
	}()
	return overlapping
}

// load runs 20 clients with pauses of up to maxPause, and returns their sorted latencies.
func (a *asked) load(t *testing.T, maxPause time.Duration) []time.Duration {
	const clients, reads = 20, 50
	took := make([]time.Duration, clients*reads)
	var wg sync.WaitGroup
	for own := range slices.Chunk(took, reads) {
		wg.Go(func() {
			for i := range own {
				time.Sleep(rand.N(maxPause))
				start := time.Now()
				if err := a.Wait(t.Context()); err != nil {
					t.Error(err)
					return
				}
				own[i] = time.Since(start)
			}
		})
	}
	wg.Wait()
	slices.Sort(took)
	return took
}

func TestDistantReadsTakeOneRoundTrip(t *testing.T) {
	for _, roundTrip := range []time.Duration{20 * time.Millisecond, 600 * time.Millisecond, 2 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			w := NewWithT(t)
			a := newAsked(t, 7*time.Second)
			a.respondAfter(func(int) time.Duration { return roundTrip })
			took := a.load(t, roundTrip/10)
			t.Logf("round trip %v: median %v", roundTrip, took[len(took)/2])
			w.Expect(took[0]).To(BeNumerically(">=", roundTrip), "a read used a request that was sent before it arrived")
			w.Expect(took[len(took)*9/10]).To(BeNumerically("<=", roundTrip*5/4))
		})
	}
}

func TestBusyNearLeaderGetsOneRequestAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAsked(t, time.Minute)
		overlapping := a.respondAfter(func(n int) time.Duration { return time.Duration(1+n%20*3) * time.Millisecond })
		a.load(t, time.Millisecond)
		NewWithT(t).Expect(overlapping.Load()).To(BeZero())
	})
}

func TestLinkThatBecomesSlowIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAsked(t, time.Minute)
		a.respondAfter(func(n int) time.Duration { return time.Duration(min(n, 1)) * 200 * time.Millisecond })
		took := a.load(t, 10*time.Millisecond)
		NewWithT(t).Expect(took[len(took)/2]).To(BeNumerically("<=", 250*time.Millisecond))
	})
}

func TestResponseReleasesItsOwnAndEarlierBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		a := newAsked(t, time.Minute)
		first := a.read(t.Context())
		time.Sleep(20 * time.Millisecond)
		a.reply(<-a.questions, 1)
		w.Expect(<-first).To(Succeed())

		var results []<-chan error
		for range 2 * maxInFlight {
			results = append(results, a.read(t.Context()))
			time.Sleep(5 * time.Millisecond)
		}
		w.Expect(a.questions).To(HaveLen(maxInFlight))
		overtaken, second := <-a.questions, <-a.questions
		a.reply(second, 1)
		a.reply(overtaken, 1)
		a.reply(second, 1)
		synctest.Wait()
		for i, result := range results {
			w.Expect(len(result) == 1).To(Equal(i < 2), "read %d", i)
		}
	})
}

func TestRequestsOverlapFromTheDistantRoundTripOn(t *testing.T) {
	for roundTrip, want := range map[time.Duration]time.Duration{distant - 1: retryInterval, distant: distant / requestsPerRoundTrip} {
		var f flight
		now := time.Now()
		f.observe(now.Add(-roundTrip), now)
		NewWithT(t).Expect(f.spacing()).To(Equal(want), "at %v", roundTrip)
	}
}
