package lease_test

import (
	"math/rand/v2"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/state/lease"
)

// run ticks like a running leader, from one time until another, and returns the leases that expire.
func run(c *lease.Clock, from, until float64) (expired []lease.ID) {
	for now := from; ; now = min(now+lease.TickInterval.Seconds(), until) {
		c.Tick(at(now))
		ids, _ := c.Expired(at(now), 100)
		expired = append(expired, ids...)
		if now == until {
			return expired
		}
	}
}

func renews(c *lease.Clock, id lease.ID, now float64) bool {
	_, over, err := c.Renew(id, at(now))
	return err == nil && over == nil
}

// The lease runs out at 11 s, and the grace is 1 s.
func TestPauseExtendsALeaseToTheEndOfItsGrace(t *testing.T) {
	for name, c := range map[string]struct{ from, until, deadline float64 }{
		"runs out in the pause":     {5, 30, 31},
		"runs out in the grace":     {5, 10.5, 11.5},
		"runs out after the grace":  {5, 9.5, 11},
		"shortest pause":            {10.75, 11.25, 12.25},
		"too short to be a pause":   {10.5, 10.99, 11},
		"ran out before the pause":  {11, 30, 11},
		"runs out as it is entered": {10.99, 30, 31},
	} {
		t.Run(name, func(t *testing.T) {
			clock := started(lease.Lease{ID: 1, TTL: 10})
			run(clock, 0, c.from)
			NewWithT(t).Expect(clock.Remaining(1, at(c.until))).To(Equal(at(c.deadline).Sub(at(c.until))))
		})
	}
}

func TestWaitingRenewalCountsBeforeAndAfterTheNextTick(t *testing.T) {
	w := NewWithT(t)
	c := started(lease.Lease{ID: 1, TTL: 10}, lease.Lease{ID: 2, TTL: 10}, lease.Lease{ID: 3, TTL: 10})
	run(c, 0, 5)
	w.Expect(renews(c, 1, 30)).To(BeTrue())
	w.Expect(run(c, 30, 30.99)).To(BeEmpty())
	w.Expect(renews(c, 2, 30.99)).To(BeTrue())
	w.Expect(renews(c, 3, 31)).To(BeFalse())
	w.Expect(run(c, 31, 39)).To(Equal([]lease.ID{3}))
}

func TestRepeatedPausesKeepOnlyRenewedLeases(t *testing.T) {
	w := NewWithT(t)
	c := started(lease.Lease{ID: 1, TTL: 10}, lease.Lease{ID: 2, TTL: 10})
	run(c, 0, 1)
	for i, want := range [][]lease.ID{nil, {2}, nil, nil} {
		now := 20 * float64(i+1)
		w.Expect(run(c, now, now+0.1)).To(Equal(want))
		w.Expect(renews(c, 1, now+0.1)).To(BeTrue())
	}
}

// Whatever the pauses, a lease never expires early, never comes back, and outlives its TTL by at most one pause and its grace.
func TestRandomPauses(t *testing.T) {
	const ttl, longestPause = 5, 8
	for seed := range uint64(2000) {
		r, c := rand.New(rand.NewPCG(seed, 0)), started(lease.Lease{ID: 1, TTL: ttl})
		due, expired := ttl+1.0, false
		c.Tick(at(0))
		for now := 0.0; now < 100; now += r.Float64() * []float64{0.2, 0.2, 1, longestPause}[r.IntN(4)] {
			left, _ := c.Remaining(1, at(now))
			if left <= 0 && now < due || left > 0 && (expired || now > due+longestPause+1) {
				t.Fatalf("seed %d: %v left at %v s, due at %v s, expired before: %v", seed, left, now, due, expired)
			}
			expired = left <= 0
			if r.IntN(5) == 0 && renews(c, 1, now) {
				due = now + ttl
			}
			run(c, now, now)
		}
	}
}

func TestExplainALeaseThatOutlastedAPause(t *testing.T) {
	c := started(lease.Lease{ID: 1, TTL: 10})
	run(c, 0, 5)
	renews(c, 1, 5)
	run(c, 5, 6)
	NewWithT(t).Expect(run(c, 12, 15)).To(HaveLen(1))
	NewWithT(t).Expect(c.Explain(1, at(15))).To(And(HaveField("Paused", 6*time.Second), HaveField("Outlasted", true)))
}

func TestExplain(t *testing.T) {
	const ttl = 10 * time.Second
	w := NewWithT(t)
	c := started(lease.Lease{ID: 1, TTL: 10}, lease.Lease{ID: 2, TTL: 10}, lease.Lease{ID: 3, TTL: 10}, lease.Lease{ID: 4, TTL: 10})
	run(c, 0, 5)
	renews(c, 2, 5)
	renews(c, 3, 25) // it waited out the pause
	renews(c, 4, 25)
	w.Expect(run(c, 25, 27)).To(ConsistOf(lease.ID(1), lease.ID(2)))
	renews(c, 4, 27) // its client is still there
	w.Expect(run(c, 27, 37)).To(Equal([]lease.ID{3, 4}))
	for id, want := range map[lease.ID]lease.Expiry{
		1: {TTL: ttl, Origin: lease.FromElection, Idle: 37 * time.Second, Paused: 20 * time.Second},
		2: {TTL: ttl, Origin: lease.FromRenewal, Idle: 32 * time.Second, Paused: 20 * time.Second},
		3: {TTL: ttl, Origin: lease.FromRenewal, Idle: 12 * time.Second, Paused: 20 * time.Second},
		4: {TTL: ttl, Origin: lease.FromRenewal, Idle: 10 * time.Second},
		5: {},
	} {
		w.Expect(c.Explain(id, at(37))).To(Equal(want), "lease %d", id)
	}
	c.Granted(lease.Lease{ID: 5, TTL: 10})
	w.Expect(c.Explain(5, time.Now())).To(And(HaveField("Origin", lease.FromGrant), HaveField("Paused", BeZero())))
}

func TestExpiredDetectsAPauseBeforeTheNextTick(t *testing.T) {
	c := started(lease.Lease{ID: 1, TTL: 10})
	run(c, 0, 5)
	NewWithT(t).Expect(first(c.Expired(at(30), 10))).To(BeEmpty())
}

func TestTicksAloneKeepIdleTimeFromCountingAsAPause(t *testing.T) {
	c := started(lease.Lease{ID: 1, TTL: 10})
	for now := begin; now.Before(at(11)); now = now.Add(lease.TickInterval) {
		c.Tick(now)
	}
	NewWithT(t).Expect(first(c.Expired(at(11), 10))).To(Equal([]lease.ID{1}))
}

// The client may have given up while its renewal waited.
func TestPauseCountsForARenewalWithinItsGrace(t *testing.T) {
	c := started(lease.Lease{ID: 1, TTL: 10})
	run(c, 0, 5)
	run(c, 25, 25.5)
	renews(c, 1, 25.5)
	NewWithT(t).Expect(c.Explain(1, at(25.5)).Paused).To(Equal(20 * time.Second))
}
