package backend

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestFlushWaitsForTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		synced := make(chan error)
		b, err := Open(Options{
			Path: t.TempDir() + "/db", NoSync: true, AwaitLog: func(uint64) error { return <-synced },
			OnFatal: func(err error) { t.Errorf("fatal: %v", err) },
		})
		check(t, err)
		expectDurable := func(want uint64) {
			t.Helper()
			time.Sleep(time.Minute)
			if index, _ := b.Durable(); index != want {
				t.Errorf("the file is at index %d, want %d", index, want)
			}
		}
		b.Commit(Applied{Index: 1, Term: 1})
		expectDurable(0)
		b.Commit(Applied{Index: 2, Term: 1})
		synced <- nil
		expectDurable(1)
		failed := errors.New("the WAL has failed")
		synced <- failed
		if err := b.Close(); !errors.Is(err, failed) {
			t.Errorf("Close returned %v", err)
		}
		expectDurable(1)
	})
}

func TestTableGrowsOnlyBehindAStalledDisk(t *testing.T) {
	const pending, stall, row = 1 << 20, 4 << 20, 16 << 10
	for name, c := range map[string]struct {
		flush     time.Duration
		wantBytes int64
	}{
		"busy":    {flush: 50 * time.Millisecond, wantBytes: pending},
		"stalled": {flush: time.Minute, wantBytes: pending + stall},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := open(t, Options{NoSync: true, PendingBytes: pending, StallBytes: stall})
			b.beforeWrite = func() { time.Sleep(c.flush) }
			var most int64
			for range 500 {
				addRows(b, row)
				synctest.Wait()
				most = max(most, b.Pending().Bytes)
			}
			if most < c.wantBytes-2*row || most > c.wantBytes+2*row {
				t.Errorf("%s: the table has reached %d bytes, want %d", name, most, c.wantBytes)
			}
		})
	}
}

func TestCommitDoesNotWaitWhileABacklogIsFlushed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, next := open(t, Options{NoSync: true, PendingBytes: 1 << 20, StallBytes: 8 << 20}), make(chan struct{})
		b.beforeWrite = func() { <-next }
		defer close(next)
		addRows(b, 1)
		time.Sleep(time.Second)
		begun := time.Now()
		addRows(b, 6<<20)
		next <- struct{}{}
		synctest.Wait()
		if overdue := b.OverdueFor(time.Now()); overdue != 0 {
			t.Errorf("the flush of the backlog is overdue by %v", overdue)
		}
		if addRows(b, 400<<10); time.Since(begun) != 0 {
			t.Errorf("Commit has waited for %v", time.Since(begun))
		}
	})
}
