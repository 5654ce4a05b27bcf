package backup

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	loadPause      = 25 * time.Millisecond
	requestTimeout = time.Second
	loadKeys       = 100
	minSamples     = 30
)

// startLoad writes to random members and samples their state. Requests may fail, since only the samples count. stop returns these,
// and first waits for minSamples of them.
func startLoad(ctx context.Context, rng *rand.Rand, servers []*server) (stop func() []state) {
	var samples []state
	var running sync.WaitGroup
	stopping, cancel := context.WithCancel(ctx)
	running.Go(func() {
		for c, done := pick(rng, servers).client, 0; ctx.Err() == nil && (stopping.Err() == nil || len(samples) < minSamples); time.Sleep(loadPause) {
			ctx, cancel := context.WithTimeout(ctx, requestTimeout)
			err := write(ctx, rng, c, done)
			if err == nil || isLarge(done) { // repeating a large put that timed out would overload a slow machine
				done++
			}
			if err != nil {
				c = pick(rng, servers).client
			} else if rng.IntN(5) == 0 {
				if s, err := readState(ctx, c, 0); err == nil {
					samples = append(samples, s)
				}
			}
			cancel()
		}
	})
	return func() []state {
		cancel()
		running.Wait()
		return samples
	}
}

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

func isLarge(n int) bool { return n%700 == 20 }

// write makes request number n. The rare kinds have fixed numbers, so that a short run has them too.
func write(ctx context.Context, rng *rand.Rand, c *clientv3.Client, n int) error {
	first := rng.IntN(loadKeys)
	key := func(offset int) string { return fmt.Sprintf("key/%03d", first+offset) }
	put := func(offset int, options ...clientv3.OpOption) clientv3.Op {
		return clientv3.OpPut(key(offset), randomValue(rng.IntN(200)), options...)
	}
	op := put(0)
	switch kind := rng.IntN(10); {
	case isLarge(n):
		op = clientv3.OpPut(key(0), randomValue(largeValueBytes))
	case n%250 == 60:
		// The put comes first, so that no copy at a sampled revision is compacted further than the sample.
		r, err := c.Do(ctx, op)
		if err == nil {
			_, err = c.Compact(ctx, max(2, r.Put().Header.Revision-1-rng.Int64N(50)))
		}
		return err
	case kind == 0:
		op = clientv3.OpDelete(key(0), clientv3.WithRange(key(8)))
	case kind == 1:
		lease, err := c.Grant(ctx, 2+rng.Int64N(3))
		if err != nil {
			return err
		}
		op = clientv3.OpTxn(nil, []clientv3.Op{put(1, clientv3.WithLease(lease.ID)), put(0, clientv3.WithLease(lease.ID))}, nil)
	case kind < 5:
		op = clientv3.OpTxn(nil, []clientv3.Op{put(9), clientv3.OpDelete(key(1), clientv3.WithRange(key(4))), put(0), put(5)}, nil)
	}
	_, err := c.Do(ctx, op)
	return err
}
