package member

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/server/errs"
)

// etcd#16287: the apply lag at which requests are rejected is configurable, and lease revocations have a higher limit.
//
// This test uses the wall clock: the apply loop waits for a mutex, which would stop simulated time.
func TestRequestsAreRefusedWhenApplyingIsBehind(t *testing.T) {
	t.Parallel()
	w := NewWithT(t)
	cfg := wallClockConfig(t)
	cfg.Limits.MaxApplyLag = 10
	m := startReady(t, cfg)
	m.awaitVersion(t, "3.7.0")
	w.Expect(m.do(t, &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 7, TTL: 1000}})).To(Succeed())
	m.Store.LockApply() // blocks the apply loop
	locked := true
	defer func() {
		if locked {
			m.Store.UnlockApply()
		}
	}()
	results := make(chan error, 100)
	sent := 0
	refused := false
	for range 50 {
		sent++
		go func() { results <- m.do(t, putOf("k", 1)) }()
		w.Eventually(func() bool { return m.Node.Commit() >= m.Store.Applied.Load()+uint64(sent) || len(results) > 0 }, soon).Should(BeTrue())
		if refused = len(results) > 0; refused {
			break
		}
	}
	w.Expect(refused).To(BeTrue())
	w.Expect(<-results).To(MatchError(errs.ErrTooManyRequests))
	w.Expect(sent).To(BeNumerically("~", cfg.Limits.MaxApplyLag+2, 2))

	revoked := make(chan error, 1)
	go func() { revoked <- m.do(t, &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 7}}) }()
	w.Eventually(func() uint64 { return m.Node.Commit() - m.Store.Applied.Load() }, soon).Should(BeNumerically(">=", sent))
	w.Expect(revoked).NotTo(Receive(), "it is in the log")
	m.Store.UnlockApply()
	locked = false
	w.Eventually(revoked, soon).Should(Receive(BeNil()))
	for range sent - 1 {
		w.Eventually(results, soon).Should(Receive(BeNil()))
	}
}

// Under full write load, a read or a lease revocation waits only for the writes in flight. The test counts the writes that complete
// meanwhile, which does not depend on the machine's speed.
func TestWritesDoNotStarveReadsOrRevocations(t *testing.T) {
	t.Parallel()
	runSimulated(t, "alone", func(t *testing.T) { expectNoStarvation(t, startReady(t, singleConfig(t))) })
	runSimulated(t, "through a follower", func(t *testing.T) {
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		expectNoStarvation(t, c.members[(c.awaitLeader(t)+1)%3])
	})
}

func expectNoStarvation(t *testing.T, m *Member) {
	const writers, tries = 64, 31
	w := NewWithT(t)
	for id := range int64(tries) {
		w.Expect(m.do(t, &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: id + 1, TTL: 1000}})).To(Succeed())
	}
	var written atomic.Int64
	loaded, stop := make(chan struct{}), make(chan struct{})
	ended := make(chan error, writers)
	for i := range writers {
		go func() {
			for {
				select {
				case <-stop:
					ended <- nil
					return
				default:
				}
				if err := m.do(t, putOf(fmt.Sprint("k", i), 100)); err != nil && !errors.Is(err, errs.ErrTooManyRequests) {
					ended <- err
					return
				}
				if written.Add(1) == 10*writers {
					close(loaded)
				}
			}
		}()
	}
	during := func(f func(i int) error) (median int64) {
		var counts []int64
		for i := range tries {
			before := written.Load()
			w.Expect(f(i)).To(Succeed())
			counts = append(counts, written.Load()-before)
		}
		slices.Sort(counts)
		return counts[len(counts)/2]
	}
	select { // Eventually needs the clock, which the writers of a single member stop
	case <-loaded:
	case err := <-ended:
		t.Fatal(err)
	}
	reads := during(func(int) error { return m.ReadIndex(t.Context()) })
	revokes := during(func(i int) error {
		return m.do(t, &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: int64(i + 1)}})
	})
	close(stop)
	for range writers {
		w.Expect(<-ended).To(Succeed())
	}
	t.Logf("writes during a read: %d, during a revoke: %d", reads, revokes)
	w.Expect(reads).To(BeNumerically("<=", 16*writers))
	w.Expect(revokes).To(BeNumerically("<=", 16*writers))
}
