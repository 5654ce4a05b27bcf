package backend

import (
	"context"
	"fmt"
	"math"
	"time"
)

// This file holds the defragmentation steps for systems that cannot rename over an open file.

// snapshotPoll is the polling interval of awaitSnapshots.
const snapshotPoll = 10 * time.Millisecond

// awaitSnapshots makes all open snapshots spill their unread part and waits until they have. The store keeps serving meanwhile.
func (b *Backend) awaitSnapshots(ctx context.Context) error {
	poll := time.NewTicker(snapshotPoll)
	defer poll.Stop()
	for {
		b.mu.Lock()
		b.spillSnapshots(math.MaxInt64)
		left, closed := len(b.snapshots), b.closed
		b.mu.Unlock()
		switch {
		case left == 0:
			return nil
		case closed:
			return ErrClosed
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// pauseReaders releases the shared read transaction, like a flush that grows the mmap. New views block until it is replaced.
func (b *Backend) pauseReaders() {
	b.mu.Lock()
	b.spillSnapshots(math.MaxInt64) // snapshots opened since awaitSnapshots
	old := b.cur
	b.cur, b.reopen = nil, make(chan struct{})
	b.mu.Unlock()
	old.release()
}

// resumeReaders reopens the file by its path after pauseReaders. It does nothing if readers are not paused. If it fails, the
// backend is left without a file.
func (b *Backend) resumeReaders() error {
	b.mu.RLock()
	paused := b.cur == nil
	b.mu.RUnlock()
	if !paused {
		return nil
	}
	db, mapped, err := openFile(b.o)
	var tx *readTx
	if err == nil {
		if tx, err = newReadTx(db); err != nil {
			_ = db.Close() // nothing was written
		}
	}
	if err != nil {
		err = fmt.Errorf("reopen the database after a failed defragmentation: %w", err)
		b.fail(err, false)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		b.db, b.cur, b.mapped = db, tx, mapped
	}
	close(b.reopen)
	return err
}
