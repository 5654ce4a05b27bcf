package interop

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"

	"quoin.dev/client"
	"quoin.dev/client/concurrency"
)

// conflictDetecting lists the isolation levels that prevent lost updates.
var conflictDetecting = []concurrency.Isolation{concurrency.SerializableSnapshot, concurrency.Serializable, concurrency.RepeatableReads}

// testSTMFailover transfers money between accounts in conflicting transactions. The total must not change.
func testSTMFailover(t *testing.T, s *scenario) {
	const accounts = 4
	c := s.connect(t)
	account := func(i int) string { return s.prefix + "account/" + strconv.Itoa(i) }
	for i := range accounts {
		must[*client.PutResponse](t)(c.Put(s.ctx, account(i), "100"))
	}
	s.failoverUnderLoad(t, 4, 50, func(ctx context.Context, worker int) bool {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		order := rand.Perm(accounts)
		from, to := account(order[0]), account(order[1])
		_, err := concurrency.NewSTM(c, func(stm concurrency.STM) error {
			a, errA := strconv.Atoi(stm.Get(from))
			b, errB := strconv.Atoi(stm.Get(to))
			if a > 0 {
				stm.Put(from, strconv.Itoa(a-1))
				stm.Put(to, strconv.Itoa(b+1))
			}
			return errors.Join(errA, errB)
		}, concurrency.WithIsolation(conflictDetecting[worker%len(conflictDetecting)]), concurrency.WithAbortContext(ctx))
		return err == nil
	}, nil)
	total := 0
	for _, kv := range must[*client.GetResponse](t)(c.Get(s.ctx, s.prefix+"account/", client.WithPrefix())).Kvs {
		n, err := strconv.Atoi(string(kv.Value))
		if err != nil || n < 0 {
			t.Errorf("%s has the balance %q", kv.Key, kv.Value)
		}
		total += n
	}
	if total != accounts*100 {
		t.Errorf("the total is %d, want %d", total, accounts*100)
	}
}

func testSTMLosesNoUpdate(t *testing.T, s *scenario) {
	const workers, rounds = 4, 10
	c := s.connect(t)
	for _, level := range conflictDetecting {
		key := fmt.Sprintf("%ssum/%d", s.prefix, level)
		increment := func(stm concurrency.STM) error {
			n, _ := strconv.Atoi(stm.Get(key)) // a missing key counts as 0
			stm.Put(key, strconv.Itoa(n+1))
			return nil
		}
		var group sync.WaitGroup
		for range workers {
			group.Go(func() {
				for range rounds {
					if _, err := concurrency.NewSTM(c, increment, concurrency.WithIsolation(level)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		group.Wait()
		if got := must[*client.GetResponse](t)(c.Get(s.ctx, key)).Kvs[0].Value; string(got) != strconv.Itoa(workers*rounds) {
			t.Errorf("isolation %d: the sum is %s, want %d", level, got, workers*rounds)
		}
	}
}

// testSTMIsolation expects the same behavior as TestSTMOfEtcdsClient.
func testSTMIsolation(t *testing.T, s *scenario) {
	c := s.connect(t)
	put := func(key, value string) error { _, err := c.Put(s.ctx, s.prefix+key, value); return err }
	expectIsolation(t, put, func(level int, body stmBody) error {
		_, err := concurrency.NewSTM(c, func(stm concurrency.STM) error {
			return body(func(key string) string { return stm.Get(s.prefix + key) }, func(key, value string) { stm.Put(s.prefix+key, value) })
		}, concurrency.WithIsolation(concurrency.Isolation(level)))
		return err
	})
}
