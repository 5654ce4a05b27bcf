package backend

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// addRows commits a row of each size, and returns their keys.
func addRows(b *Backend, sizes ...int) (keys [][]byte) {
	for _, size := range sizes {
		r := Revision{Main: b.LastRevision().Main + 1}
		b.PutRevision(r, false, make([]byte, size))
		keys = append(keys, AppendRevisionKey(nil, r, false))
	}
	b.Commit(Applied{})
	return keys
}

func TestFlushDelay(t *testing.T) {
	const lazy, prompt = 5 * time.Second, DefaultBatchInterval
	put := func(bucket Bucket) func(*Backend) { return func(b *Backend) { b.Put(bucket, []byte("k"), nil) } }
	for name, c := range map[string]struct {
		change func(*Backend)
		want   time.Duration
	}{
		"key":          {func(*Backend) {}, lazy},
		"lease":        {put(Lease), lazy},
		"user":         {put(AuthUsers), prompt},
		"alarm":        {put(Alarm), prompt},
		"version":      {put(Cluster), prompt},
		"voters":       {func(b *Backend) { b.Commit(Applied{ConfState: &raftpb.ConfState{Voters: []uint64{1}}}) }, prompt},
		"deletion":     {func(b *Backend) { b.DeleteLater(Key, addRows(b, 1)...) }, prompt},
		"many bytes":   {func(b *Backend) { addRows(b, lazyBytes) }, prompt},
		"many entries": {func(b *Backend) { b.Commit(Applied{Index: lazyEntries, Term: 1}) }, prompt},
		"long pause":   {func(*Backend) { time.Sleep(longPause) }, prompt},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := open(t, Options{BatchInterval: prompt, LazyInterval: lazy, NoSync: true})
			expect := func(what string, want time.Duration) {
				begun := time.Now()
				for addRows(b, 1); b.Pending().Batches > 0; synctest.Wait() {
					time.Sleep(prompt / 2)
				}
				if got := time.Since(begun); got != want {
					t.Errorf("%s: flushed after %v, want %v", what, got, want)
				}
			}
			expect("first key", prompt)
			time.Sleep(eagerPeriod)
			c.change(b)
			expect(name, c.want)
		})
	}
}

// slowDeletions returns a backend whose transactions take a second, with a deletion queued for every other row.
func slowDeletions(t *testing.T) (b *Backend, queued int) {
	b = open(t, Options{BatchInterval: time.Millisecond, NoSync: true})
	var keys [][]byte
	for range 1000 {
		keys = append(keys, addRows(b, 5000, 5000)[0])
	}
	check(t, b.Flush())
	synctest.Wait()
	b.beforeWrite = func() { time.Sleep(time.Second) }
	b.DeleteLater(Key, keys...)
	return b, len(keys)
}

func TestSnapshotDoesNotWaitForDeletions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, queued := slowDeletions(t)
		time.Sleep(time.Second / 2)
		if n := b.PendingDeletes(); n != queued {
			t.Errorf("%d of %d deletions are pending during the first transaction", n, queued)
		}
		b.Commit(Applied{Index: 7, Term: 1})
		s, err := b.Snapshot()
		check(t, err)
		defer s.Close()
		if n := b.PendingDeletes(); n == 0 || s.Applied().Index != 7 {
			t.Errorf("the snapshot is at index %d, and %d deletions are pending", s.Applied().Index, n)
		}
		if check(t, b.Flush()); b.PendingDeletes() > 0 {
			t.Error("Flush has left deletions")
		}
	})
}

func TestDeletionsGrowWithWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, queued := slowDeletions(t)
		addRows(b, 4<<20)
		check(t, b.FlushBatches())
		if n := queued - b.PendingDeletes(); n < 250 || n > 300 { // a step alone has 170
			t.Errorf("%d rows were deleted along with 4 MiB of new ones", n)
		}
	})
}

// A transaction is offered only the free pages that it is expected to need. A small change may rewrite a large neighbor.
func TestFileDoesNotGrowWhileItHasFreePages(t *testing.T) {
	b, r := open(t, Options{NoSync: true}), rand.New(rand.NewPCG(1, 1))
	for _, key := range addRows(b, 8<<20, 8<<20) {
		check(t, b.Flush())
		b.DeleteLater(Key, key)
	}
	var keys [][]byte
	var size int64
	for i := range 300 {
		if i == 5 {
			size = b.Size()
		}
		keys = append(keys, addRows(b, 1<<r.IntN(19), 1<<r.IntN(12))...)
		for ; len(keys) > 100; keys = keys[1:] {
			j := r.IntN(len(keys))
			b.DeleteLater(Key, keys[j])
			keys[j] = keys[0]
		}
		check(t, b.Flush())
	}
	if b.Size() != size {
		t.Errorf("the file grew from %d to %d bytes, with %d in use", size, b.Size(), b.SizeInUse())
	}
}
