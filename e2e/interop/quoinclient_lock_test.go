package interop

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/client/concurrency"
	recipe "quoin.dev/client/experimental/recipes"
	"quoin.dev/quoin/e2e/interop/lab"
)

// testMutexFailover increments a counter under a mutex. No two holders may overlap or write the same value.
func testMutexFailover(t *testing.T, s *scenario) {
	sessions, key := s.sessions(t, 3), s.prefix+"counter"
	var holders, acknowledged atomic.Int64
	var written sync.Map
	s.failoverUnderLoad(t, len(sessions), 30, func(ctx context.Context, i int) bool {
		p := newQuoinParty(sessions[i], s.prefix+"lock")
		if persist(ctx, p.mutex.Lock) != nil {
			return false
		}
		if n := holders.Add(1); n != 1 {
			t.Errorf("%d sessions hold the lock", n)
		}
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		n, err := p.increment(ctx, key)
		if err == nil {
			acknowledged.Add(1)
			if _, duplicate := written.LoadOrStore(n, true); duplicate {
				t.Errorf("two holders wrote %d", n)
			}
		}
		holders.Add(-1)
		if err := persist(s.ctx, p.mutex.Unlock); err != nil {
			t.Errorf("Unlock = %v", err)
		}
		return err == nil
	}, nil)
	// An increment whose response was lost may have been applied.
	kv := must[*client.GetResponse](t)(sessions[0].Client().Get(s.ctx, key)).Kvs[0]
	if string(kv.Value) != fmt.Sprint(kv.Version) || kv.Version < acknowledged.Load() {
		t.Errorf("after %d increments the counter is %s at version %d", acknowledged.Load(), kv.Value, kv.Version)
	}
}

// testMutexFencing checks that IsOwner blocks the writes of a holder whose lease has expired.
func testMutexFencing(t *testing.T, s *scenario) {
	c, name := s.connect(t), s.prefix+"fence"
	expectWrite := func(m *concurrency.Mutex, want bool) {
		t.Helper()
		r, err := c.Txn(s.ctx).If(m.IsOwner()).Then(client.OpPut(s.prefix+"fenced", m.Key())).Commit()
		if err != nil || r.Succeeded != want {
			t.Fatalf("guarded write = %v, %v, want success %v", r, err, want)
		}
	}
	second := concurrency.NewMutex(s.sessions(t, 1)[0], name)
	expiring := must[*concurrency.Session](t)(concurrency.NewSession(c, concurrency.WithTTL(2)))
	first := concurrency.NewMutex(expiring, name)
	check(t, first.Lock(s.ctx))
	expectWrite(first, true)
	if err := second.TryLock(s.ctx); err != concurrency.ErrLocked {
		t.Fatalf("TryLock of a held lock = %v", err)
	}
	expiring.Orphan()
	check(t, second.Lock(s.ctx))
	expectWrite(first, false)
	expectWrite(second, true)
	if first.Key() == second.Key() || second.Header().Revision == 0 {
		t.Errorf("the holders have keys %q and %q, the second at revision %d", first.Key(), second.Key(), second.Header().Revision)
	}
	check(t, second.Unlock(s.ctx))
}

// testRWMutexFailover checks that readers never see a writer's partial update.
func testRWMutexFailover(t *testing.T, s *scenario) {
	sessions, name := s.sessions(t, 4), s.prefix+"rw"
	var reads, writes atomic.Int64
	s.failoverUnderLoad(t, len(sessions), 30, func(_ context.Context, i int) bool {
		c, lease, p := sessions[i].Client(), sessions[i].Lease(), newQuoinParty(sessions[i], name)
		// A writer that gave up between its two puts would leave the keys different.
		put := p.put
		p.put = func(ctx context.Context, key, value string) error {
			return persist(ctx, func(ctx context.Context) error { return put(ctx, key, value) })
		}
		operation, count := p.readPair, &reads
		if i%2 == 0 {
			operation, count = p.writePair, &writes
		}
		err := operation(s.ctx, name)
		if err == nil {
			count.Add(1)
			return true
		}
		if !errors.Is(err, errTornRead) {
			// A request whose response was lost may have left a key in the queue. Replacing the session deletes it.
			err = persist(s.ctx, func(ctx context.Context) (err error) {
				if _, err = c.Revoke(ctx, lease); err == nil || err == rpctypes.ErrLeaseNotFound {
					sessions[i], err = concurrency.NewSession(c, concurrency.WithTTL(sessionTTL))
				}
				return err
			})
		}
		if err != nil {
			t.Error(err)
		}
		return false
	}, nil)
	if writes.Load() == 0 || reads.Load() == 0 {
		t.Errorf("got %d writes and %d reads, want both", writes.Load(), reads.Load())
	}
}

// testRWMutexOrder checks that readers share the lock, that a writer holds it alone, and that no reader overtakes a waiting writer.
func testRWMutexOrder(t *testing.T, s *scenario) {
	name := s.prefix + "shared"
	lock := func() *recipe.RWMutex { return recipe.NewRWMutex(s.sessions(t, 1)[0], name) }
	first, second, writer, third := lock(), lock(), lock(), lock()
	check(t, first.RLock())
	check(t, second.RLock())
	writing := async(writer.Lock)
	waitFor(t, s.cluster.Members[0], name+"/write", 1)
	reading := async(third.RLock)
	waitFor(t, s.cluster.Members[0], name+"/read", 3)
	check(t, first.RUnlock())
	expectBlocked(t, writing, reading)
	check(t, second.RUnlock())
	check(t, receive(t, writing))
	expectBlocked(t, reading)
	check(t, writer.Unlock())
	check(t, receive(t, reading))
	check(t, third.RUnlock())
}

// testElectionFailover checks that candidates win in order, that a failover does not depose the winner, and that an observer sees each.
func testElectionFailover(t *testing.T, s *scenario) {
	ctx, sessions, name := s.ctx, s.sessions(t, 4), s.prefix+"election"
	observed, last := concurrency.NewElection(sessions[3], name).Observe(ctx), ""
	expectObserved := func(want string) {
		t.Helper()
		// A proclamation whose response was lost is repeated, so the previous value may appear again.
		for previous := last; last != want; {
			if last = string(receive(t, observed).Kvs[0].Value); last != want && last != previous {
				t.Fatalf("observed %q, want %q", last, want)
			}
		}
	}
	var candidates [3]*concurrency.Election
	var campaigns [3]<-chan error
	for i := range candidates {
		candidates[i] = concurrency.NewElection(sessions[i], name)
		campaigns[i] = async(func() error { return candidates[i].Campaign(ctx, strconv.Itoa(i)) })
		waitFor(t, s.cluster.Members[0], name+"/", int64(i+1))
	}
	expectWinner := func(i int) (revision int64) {
		t.Helper()
		check(t, receive(t, campaigns[i]))
		expectObserved(strconv.Itoa(i))
		expectBlocked(t, campaigns[i+1:]...)
		return candidates[i].Rev()
	}

	first := expectWinner(0)
	s.failover(t, func(*lab.Member) {
		check(t, persist(ctx, func(ctx context.Context) error { return candidates[0].Proclaim(ctx, "updated") }))
		expectObserved("updated")
	})
	expectBlocked(t, campaigns[1:]...)
	if got := candidates[0].Rev(); got != first {
		t.Errorf("the winner's revision changed from %d to %d", first, got)
	}
	if r, err := candidates[1].Leader(ctx); err != nil || string(r.Kvs[0].Value) != "updated" {
		t.Errorf("Leader = %v, %v", r, err)
	}

	check(t, candidates[0].Resign(ctx))
	second := expectWinner(1)
	check(t, sessions[1].Close())
	if third := expectWinner(2); first >= second || second >= third {
		t.Errorf("the winners' revisions %d, %d and %d do not increase", first, second, third)
	}
	if err := candidates[1].Proclaim(ctx, "late"); err != concurrency.ErrElectionNotLeader {
		t.Errorf("Proclaim with a closed session = %v", err)
	}
	check(t, candidates[2].Resign(ctx))
	if _, err := candidates[2].Leader(ctx); err != concurrency.ErrElectionNoLeader {
		t.Errorf("Leader without candidates = %v", err)
	}
}
