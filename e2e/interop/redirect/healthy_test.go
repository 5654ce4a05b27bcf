package redirect

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

func TestHealthyClusterRedirectsNothing(t *testing.T) {
	t.Parallel()
	duration := 3 * time.Second
	if all {
		duration = 20 * time.Second
	}
	// check runs a load during an event, which returns the members that are still up.
	check := func(c *cluster, event func() []*lab.Member) *load {
		l := c.startLoad()
		if n := redirects(c.t, event()...); n != 0 {
			c.t.Errorf("%v redirects", n)
		}
		return l
	}
	t.Run("uneven syncs", func(t *testing.T) {
		t.Parallel()
		c := start(t, options{binary: lab.Binary(t, string(lab.FaultyDisk))})
		check(c, func() []*lab.Member {
			c.stutter(duration)
			return c.Members
		}).expectServed(time.Time{})
	})
	if !all {
		return
	}
	t.Run("distant members", func(t *testing.T) {
		t.Parallel()
		c := start(t, options{roundTrip: 600 * time.Millisecond})
		check(c, func() []*lab.Member {
			time.Sleep(duration)
			return c.Members
		}).expectServed(time.Time{})
	})
	for name, fail := range map[string]func(*cluster, *lab.Member){
		"election after a crash":   func(c *cluster, m *lab.Member) { m.Kill(c.t) },
		"election after a timeout": (*cluster).isolate,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := start(t, options{})
			old := c.leader()
			check(c, func() []*lab.Member {
				fail(c, old)
				lab.LeaderOf(t, c.others(old)...)
				time.Sleep(3 * time.Second) // a verdict may come late
				return c.others(old)
			}).stop()
		})
	}
}

// stutter stalls each disk repeatedly, for 10 to 90 ms. A write to the WAL waits about 30 ms on average.
func (c *cluster) stutter(duration time.Duration) {
	var wg sync.WaitGroup
	for _, m := range c.Members {
		wg.Go(func() {
			for end := time.Now().Add(duration); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
				c.stall(m)
				time.Sleep(10*time.Millisecond + rand.N(80*time.Millisecond))
				c.setDisk(m, "")
			}
		})
	}
	wg.Wait()
}

func TestRollingRestart(t *testing.T) {
	t.Parallel()
	c := start(t, options{})
	l := c.startLoad()
	for _, m := range c.Members {
		m.Stop(t)
		must(t, m.Launch(t.Context()))
		testkit.WaitFor(t, m.Name+" is ready", func() bool { return ready(m) })
		l.run(20)
	}
	l.expectServed(time.Time{})
	l.expectExactlyOnce()
}
