package interop

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

// watchLog is what a watch has delivered.
type watchLog struct {
	revisions []int64 // one per event
	last      client.WatchResponse
	closed    bool
}

// recordWatch drains a watch in the background, and returns a function that reports its current log.
func recordWatch(ch client.WatchChan) func() watchLog {
	var current atomic.Value
	current.Store(watchLog{})
	go func() {
		var log watchLog
		for log.last = range ch {
			for _, e := range log.last.Events {
				log.revisions = append(log.revisions, e.Kv.ModRevision)
			}
			current.Store(log)
		}
		log.closed = true
		current.Store(log)
	}()
	return func() watchLog { return current.Load().(watchLog) }
}

// matches returns an error unless the watch is open and has delivered exactly these revisions.
func (l watchLog) matches(want []int64) error {
	if l.closed {
		return fmt.Errorf("the watch closed with %v", l.last.Err())
	}
	if !slices.Equal(l.revisions, want) {
		return fmt.Errorf("got revisions %v, want %v", l.revisions, want)
	}
	return nil
}

// expectCompacted checks that the watch delivered a prefix of history, and was then canceled by the compaction at revision.
func (l watchLog) expectCompacted(t *testing.T, revision int64, history []int64) {
	t.Helper()
	if l.last.Err() != rpctypes.ErrCompacted || l.last.CompactRevision != revision || !l.last.Canceled {
		t.Errorf("the last response is %+v, want a cancellation with compact revision %d", l.last, revision)
	}
	if n := len(l.revisions); n > len(history) || !slices.Equal(l.revisions, history[:n]) {
		t.Errorf("got revisions %v, want a prefix of %v", l.revisions, history)
	}
}

// testWatchFailover checks that watches deliver every event once and in order. The store is compacted while the killed member is down,
// so the watch that uses only that member must fail with ErrCompacted.
func testWatchFailover(t *testing.T, s *scenario) {
	c, prefix := s.connect(t), s.prefix+"load/"
	start := must[*client.PutResponse](t)(c.Put(s.ctx, s.prefix+"start", "")).Header.Revision
	watches := map[string]func() watchLog{"all members": recordWatch(c.Watch(s.ctx, prefix, client.WithPrefix()))}
	for _, m := range s.cluster.Members {
		watches[m.Name] = recordWatch(newQuoinClient(s.ctx, t, s.user, m).Watch(s.ctx, prefix, client.WithPrefix(), client.WithPrevKV()))
	}
	// Each key is written once, so the final keys give the whole history. Stopping the load does not cancel a put.
	var keys atomic.Int64
	write := func(context.Context, int) bool {
		ctx, cancel := context.WithTimeout(s.ctx, attemptTimeout)
		defer cancel()
		_, err := c.Put(ctx, fmt.Sprint(prefix, keys.Add(1)), "")
		return err == nil
	}
	var disconnected func() watchLog
	var compacted int64
	s.failoverUnderLoad(t, 4, 100, write, func(down *lab.Member) {
		disconnected = watches[down.Name]
		delete(watches, down.Name)
		compacted = must[*client.GetResponse](t)(c.Get(s.ctx, prefix)).Header.Revision
		for name, log := range watches { // the compaction would also cancel a watch that lags
			testkit.WaitFor(t, "the watch on "+name+" catches up", func() bool { return slices.Contains(log().revisions, compacted) })
		}
		must[*client.CompactResponse](t)(c.Compact(s.ctx, compacted))
	})

	var history []int64
	testkit.WaitNoError(t, "the watches deliver the history", func() error {
		r, err := c.Get(s.ctx, prefix, client.WithPrefix(), client.WithKeysOnly()) // a put that timed out may be applied late
		if err != nil {
			return err
		}
		history = nil
		for _, kv := range r.Kvs {
			history = append(history, kv.ModRevision)
		}
		slices.Sort(history)
		history = slices.Compact(history) // two events with the same revision must not match
		for name, log := range watches {
			if err := log().matches(history); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		return nil
	})
	if disconnected != nil {
		testkit.WaitFor(t, "the watch on the killed member closes", func() bool { return disconnected().closed })
		disconnected().expectCompacted(t, compacted, history)
	}
	expectWatchReplay(s.ctx, t, c, prefix, start, history)
}

// expectWatchReplay checks that a watch from a past revision replays the history, unless that revision is compacted.
func expectWatchReplay(ctx context.Context, t *testing.T, c *client.Client, prefix string, start int64, history []int64) {
	watchFrom := func(revision int64) func() watchLog {
		return recordWatch(c.Watch(ctx, prefix, client.WithPrefix(), client.WithRev(revision)))
	}
	tail := history[len(history)-50:]
	recent := watchFrom(tail[0])
	testkit.WaitNoError(t, "the watch replays the history", func() error { return recent().matches(tail) })

	must[*client.CompactResponse](t)(c.Compact(ctx, tail[0]))
	old := watchFrom(start)
	testkit.WaitFor(t, "the watch from a compacted revision closes", func() bool {
		log := old()
		if log.closed && log.last.Err() == rpctypes.ErrCompacted && log.last.CompactRevision < tail[0] {
			old = watchFrom(start) // the member had applied only the previous compaction
			return false
		}
		return log.closed
	})
	old().expectCompacted(t, tail[0], nil)

	r := must[*client.DeleteResponse](t)(c.Delete(ctx, prefix, client.WithPrefix()))
	if int(r.Deleted) != len(history) {
		t.Fatalf("deleted %d keys, want %d", r.Deleted, len(history))
	}
	want := slices.Concat(tail, slices.Repeat([]int64{r.Header.Revision}, len(history)))
	testkit.WaitNoError(t, "the watch delivers the deletes", func() error { return recent().matches(want) })
}
