package leasekeeper

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/state/lease"
)

// expiredClock returns a clock whose leases have all expired, and their ids in order of expiry.
func expiredClock(r *rand.Rand, n int) (*lease.Clock, []lease.ID) {
	leases, ids := make([]lease.Lease, n), make([]lease.ID, n)
	for i, id := range r.Perm(n) {
		ids[i] = lease.ID(id + 1)
		leases[i] = lease.Lease{ID: ids[i], TTL: int64(i + 1)}
	}
	clock := lease.NewClock()
	clock.Start(func() []lease.Lease { return leases }, time.Now().Add(-time.Duration(n+1)*time.Second), 0)
	return clock, ids
}

// drain calls take for as long as it asks to be called again at once.
func drain(r *rand.Rand, b *backlog, clock *lease.Clock) (all []lease.ID) {
	for now := time.Now(); ; {
		ids, next := b.take(clock, now, 1+r.IntN(revokeBurst))
		all = append(all, ids...)
		if next.IsZero() || next.After(now) {
			return all
		}
	}
}

func TestBacklogReturnsEachLeaseOnceNearItsTurn(t *testing.T) {
	w, r := NewWithT(t), rand.New(rand.NewPCG(1, 2))
	clock, want := expiredClock(r, 3*sweepLeases)
	turns := map[lease.ID]int{}
	for i, id := range want {
		turns[id] = i
	}
	got, sweeps := drain(r, new(backlog), clock), 1
	for i, id := range got {
		if turn, ok := turns[id]; !ok || max(i-turn, turn-i) >= sweepLeases {
			t.Fatalf("lease %d is number %d; its turn was %d (first time: %v)", id, i, turn, ok)
		}
		delete(turns, id)
		if i > 0 && id < got[i-1] {
			sweeps++
		}
	}
	w.Expect(turns).To(BeEmpty())
	w.Expect(sweeps).To(BeNumerically("<", 10))
}

func TestFewLeasesKeepTheOrderOfExpiry(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	clock, want := expiredClock(r, collectLeases-1)
	NewWithT(t).Expect(drain(r, new(backlog), clock)).To(Equal(want))
}

func TestBacklogSkipsALeaseThatWasGrantedAgain(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	clock, ids := expiredClock(r, 4)
	var b backlog
	b.take(clock, time.Now(), 1)
	clock.Revoked(ids[1])
	clock.Revoked(ids[2])
	clock.Granted(lease.Lease{ID: ids[2], TTL: 3600})
	NewWithT(t).Expect(drain(r, &b, clock)).To(Equal(ids[3:]))
}

// A renewal that read the time before the deadline may reach the clock after the lease was handed out for revocation.
func TestLeaseInTheBacklogIsNotRenewed(t *testing.T) {
	w, clock, start := NewWithT(t), lease.NewClock(), time.Now()
	clock.Start(func() []lease.Lease { return []lease.Lease{{ID: 1, TTL: 9}, {ID: 2, TTL: 10}} }, start, 0)
	var b backlog
	takeAt := func(d time.Duration) []lease.ID {
		ids, _ := b.take(clock, start.Add(d), 1)
		return ids
	}
	w.Expect(takeAt(10 * time.Second)).To(Equal([]lease.ID{1}))
	_, expired, err := clock.Renew(2, start.Add(9*time.Second))
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(expired).NotTo(BeNil())
	w.Expect(takeAt(11 * time.Second)).To(Equal([]lease.ID{2}))
}

func TestFullCollectionIsSortedByID(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	clock, ids := expiredClock(r, collectLeases)
	slices.Sort(ids)
	NewWithT(t).Expect(drain(r, new(backlog), clock)).To(Equal(ids))
}
