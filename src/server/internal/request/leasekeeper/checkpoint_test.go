package leasekeeper

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/state/lease"
)

const checkpointFailed = "failed to checkpoint lease TTLs; leases may expire late after a leader change"

func withoutCheckpoints(f *fakeLeader) {
	f.Config.Features = nil
}

func TestCheckpointRoundIsSortedCurrentAndFinite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := lease.NewClock()
		clock.Start(func() []lease.Lease { return nil }, time.Now(), 0)
		for id := range lease.ID(2500) {
			clock.Granted(lease.Lease{ID: id + 1, TTL: 3600})
		}
		time.Sleep(time.Minute)
		next := dueCheckpoints(clock)
		clock.Granted(lease.Lease{ID: 9000, TTL: 3600}) // becomes due during the round
		time.Sleep(time.Minute)
		clock.Revoked(1)
		_, _, _ = clock.Renew(2, time.Now())
		want := lease.Lease{ID: 2, TTL: 3600, RemainingTTL: 3480}
		for _, size := range []int{1000, 1000, 498, 0} {
			group := next()
			if len(group) != size {
				t.Fatalf("a group has %d leases, want %d", len(group), size)
			}
			for _, got := range group {
				if want.ID++; got != want {
					t.Fatalf("got %+v, want %+v", got, want)
				}
			}
		}
	})
}

func TestRoundSkipsALeaseThatExpiresMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := lease.NewClock()
		clock.Start(func() []lease.Lease { return []lease.Lease{{ID: 1, TTL: 61}} }, time.Now(), 0)
		time.Sleep(time.Minute)
		next := dueCheckpoints(clock)
		time.Sleep(time.Second)
		NewWithT(t).Expect(next()).To(BeEmpty(), "a remaining TTL of 0 would mean the full TTL")
	})
}

func TestCheckpointsAreWrittenInRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t)
		advance(10 * time.Second)
		f.grant(t, 8, testTTL)
		advance(checkpointInterval - 10*time.Second)
		w.Expect(f.proposed()).To(Equal([]string{"checkpoint 7=570"}))
		f.commitAll()
		advance(checkpointInterval - 1)
		w.Expect(f.proposed()).To(BeEmpty())
		advance(1)
		w.Expect(f.proposed()).To(Equal([]string{"checkpoint 7=540 8=550"}))
		f.elect(2)
		w.Expect(f.logged()).To(BeEmpty(), "the end of the term is no failure")
	})
}

func TestLargeRoundIsWrittenGroupByGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t)
		for id := range lease.ID(checkpointsAtOnce) {
			f.grant(t, 100+id, testTTL)
		}
		advance(checkpointInterval)
		f.commit()
		w.Expect(f.proposed()).To(Equal([]string{"checkpoint 1099=570"}))
		f.commit()
		w.Expect(f.proposed()).To(BeEmpty())
	})
}

func TestNoCheckpointsWithoutTheGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t, withoutCheckpoints)
		advance(2 * checkpointInterval)
		w.Expect(f.proposed()).To(BeEmpty())
		w.Expect(f.logged()).To(BeEmpty())
	})
}

// startAfterCheckpoint returns a follower without the gate, in which an earlier leader has left testLease five seconds.
func startAfterCheckpoint(t *testing.T) *fakeLeader {
	f := startFakeLeader(t, withoutCheckpoints)
	f.elect(2)
	f.grant(t, 8, testTTL) // has no checkpoint
	NewWithT(t).Expect(f.state.Leases.Checkpoint(testLease, 5)).To(Succeed())
	return f
}

func TestLeaderWithoutTheGateClearsCheckpointsBeforeItCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startAfterCheckpoint(t)
		f.elect(1)
		w.Expect(f.proposed()).To(Equal([]string{"checkpoint 7=0"}))
		w.Expect(f.renew()).To(Receive(MatchError(lease.ErrStands)), "the next leader could still count from the checkpoint")
		f.commitAll()
		w.Expect(f.Clock.Remaining(testLease, time.Now())).To(BeNumerically(">=", testTTL))
	})
}

func TestClearingIsRetriedUntilItSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startAfterCheckpoint(t)
		f.refusing.Store(true)
		f.elect(1)
		w.Expect(f.logged()).To(Equal([]string{checkpointFailed}))
		f.refusing.Store(false)
		advance(clearRetryInterval)
		w.Expect(f.proposed()).To(Equal([]string{"checkpoint 7=0"}))
		f.commitAll()
		w.Expect(f.renew()).To(Receive(Succeed()))
	})
}
