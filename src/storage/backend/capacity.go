package backend

import (
	"context"
	"math"
	"time"
)

/*
How far the writer may run ahead of the disk

A flush waits for the raft log, so whatever the disk lacks is in the table. One rule bounds it: while a flush runs, the writer may add

	first × 2^(elapsed / period)

first is half of what the disk stores in a second, and the period is a second. So flushes grow until one takes that long, and a disk that
makes progress owes about a second of its work. For a larger flush, first is a quarter of its size and the period is its expected time, so
a backlog halves with each. The allowance grows continuously. Only a flush that does not end lets it reach StallBytes.
*/

const (
	// minAllowanceBytes is the allowance at the beginning of a flush, whatever the rate.
	minAllowanceBytes = 256 << 10
	// A flush is expected to reach busyBytesPerSecond, or slowBytesPerSecond if the last one was slow.
	slowBytesPerSecond, busyBytesPerSecond = 128 << 10, 4 << 20
	// pollInterval is how soon a waiter notices a failure or Close.
	pollInterval = 100 * time.Millisecond
)

// debt is what the writer has added and the file lacks. A batch counts with its rows or its log entries, whichever is larger.
// Backend.mu guards it.
type debt struct {
	logBytes       int64         // since the last flush began
	largestBytes   int64         // of one of those entries
	sealedBytes    int64         // of the flush in progress
	bytesPerSecond float64       // of the last flush
	slow           bool          // it took a second
	since          time.Time     // when the current flush began, or the next was asked for; otherwise zero
	turn           chan struct{} // closed when a flush begins or ends; nil while nobody waits
}

// Charge adds the size of its raft entries to the open batch, given that of the largest. It belongs to the writer.
func (b *Backend) Charge(logBytes, largestBytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.logBytes, b.largestBytes = b.logBytes+logBytes, max(b.largestBytes, largestBytes)
}

// beginFlush moves the committed batches to the flush. The caller holds mu.
func (b *Backend) beginFlush() {
	b.sealedBytes, b.since = max(b.logBytes, b.flushingBytes), b.flushBegan
	b.logBytes, b.largestBytes = 0, 0
	b.nextTurn()
}

// endFlush measures the rate. It falls at once, but rises only with the bytes flushed, since a throttled disk allows a short burst.
// The caller holds mu.
func (b *Backend) endFlush() {
	bytes, took := float64(b.sealedBytes), max(time.Since(b.flushBegan), time.Microsecond)
	b.bytesPerSecond = min(bytes/took.Seconds(), b.bytesPerSecond+2*bytes)
	b.slow, b.sealedBytes, b.since = took >= time.Second, 0, time.Time{}
	b.nextTurn()
}

func (b *Backend) nextTurn() {
	if b.turn != nil {
		close(b.turn)
		b.turn = nil
	}
}

// room returns how much the writer may add now, not counting spareBytes of what it has added. If that is less than wantBytes, wait is the
// time until the current flush allows them, or never. The caller holds mu.
func (b *Backend) room(wantBytes, spareBytes int64) (bytes int64, wait time.Duration) {
	first := max(min(max(b.bytesPerSecond/2, float64(b.sealedBytes)/4), float64(b.o.PendingBytes/2)), minAllowanceBytes)
	limit := min(max(b.o.StallBytes, b.o.PendingBytes), b.o.PendingBytes+b.o.StallBytes-b.sealedBytes) - spareBytes
	used := max(b.logBytes, b.committed.bytes) - spareBytes
	if bytes = min(int64(first), limit) - used; bytes >= wantBytes || b.since.IsZero() {
		return bytes, never
	}
	rate := max(b.bytesPerSecond, busyBytesPerSecond)
	if b.slow {
		rate = max(b.bytesPerSecond, slowBytesPerSecond)
	}
	period, elapsed := max(1, float64(b.sealedBytes)/rate), time.Since(b.since).Seconds()
	if bytes = int64(min(first*math.Exp2(elapsed/period), float64(limit))) - used; used+wantBytes > limit {
		return bytes, never
	}
	due := period * math.Log2(float64(used+wantBytes)/first)
	return bytes, time.Duration((due-elapsed)*float64(time.Second)) + time.Millisecond
}

// AwaitRoom waits until the writer may add to the table, and returns a size that fits. The writer calls it before a batch, which may exceed
// that by an entry. One large entry does not delay the next. It also returns once the backend has failed or is closed. Error: that of ctx.
func (b *Backend) AwaitRoom(ctx context.Context) (bytes int64, err error) {
	err = b.awaitTurns(ctx, func() (done bool, wait time.Duration) {
		bytes, wait = b.room(1, b.largestBytes)
		return bytes > 0, wait
	})
	return bytes, err
}

// Admit delays a write until it leaves as much room as it takes, so that smaller ones do not wait behind it. One that does not fit passes
// between two flushes, or once the file has all earlier changes. Any goroutine may call Admit. Errors: that of ctx, and
// context.DeadlineExceeded after timeout.
func (b *Backend) Admit(ctx context.Context, bytes int64, timeout time.Duration) error {
	b.mu.RLock()
	room, _ := b.room(2*bytes, 0)
	owed := b.commits
	b.mu.RUnlock()
	if room >= 2*bytes {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return b.awaitTurns(ctx, func() (done bool, wait time.Duration) {
		room, wait := b.room(2*bytes, 0)
		between := b.flushing == nil && room > 0 || b.flushedCommits >= owed
		return room >= 2*bytes || between, wait
	})
}

// awaitTurns starts flushes until check, which runs under mu, reports that it is done.
func (b *Backend) awaitTurns(ctx context.Context, check func() (done bool, wait time.Duration)) error {
	for {
		b.mu.Lock()
		done, wait := check()
		if done || b.err != nil || b.closed {
			b.mu.Unlock()
			return nil
		}
		if b.since.IsZero() { // the flusher may be stuck in a defragmentation, so the clock starts now
			b.since, b.wantedCommits = time.Now(), b.commits
			b.wake()
		}
		if b.turn == nil {
			b.turn = make(chan struct{})
		}
		turn := b.turn
		b.mu.Unlock()
		select {
		case <-turn:
		case <-time.After(min(wait, pollInterval)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// awaitCapacity bounds the memory of the table, for a writer that does not call AwaitRoom. The caller holds mu.
func (b *Backend) awaitCapacity() {
	for b.err == nil && !b.closed && b.active.bytes+b.flushingBytes > b.o.PendingBytes+b.o.StallBytes {
		b.wantedCommits = b.commits
		b.wake()
		b.progress.Wait()
	}
}

// OverdueFor returns by how much the current flush has exceeded the time that a busy disk needs for its size, or 0.
func (b *Backend) OverdueFor(now time.Time) time.Duration {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.flushing == nil {
		return 0
	}
	return b.overdueFor(now)
}

// overdueFor needs a flush in progress. The caller holds mu.
func (b *Backend) overdueFor(now time.Time) time.Duration {
	return max(0, now.Sub(b.flushBegan)-time.Duration(float64(b.flushingBytes)/busyBytesPerSecond*float64(time.Second)))
}
