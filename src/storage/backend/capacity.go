package backend

import (
	"context"
	"math"
	"time"
)

/*
How far the writer may run ahead of the disk

A flush waits for the raft log, so whatever the disk lacks is in the table. One rule bounds it: while a flush runs, the writer may add

	a quarter of a period's work × 2^(elapsed / period)

A period is a second, or what that flush takes at the measured rate if that is longer. So the writer gets at most half of what a flush
stores, and a disk that makes progress owes about a second of its work. A larger backlog halves with each flush. The allowance grows
continuously, so a small change never waits long. Only a flush that does not end lets it reach StallBytes.
*/

const (
	// minAllowanceBytes is the allowance at the beginning of a flush, whatever the rate.
	minAllowanceBytes = 256 << 10
	// slowBytesPerSecond is the lowest rate that counts as progress. A quick flush may just have been small, and so proves no rate below
	// quickBytesPerSecond.
	slowBytesPerSecond, quickBytesPerSecond = 128 << 10, 512 << 10
	// pollInterval is how soon a waiter notices a failure or Close.
	pollInterval = 100 * time.Millisecond
	// busyBytesPerSecond is the rate below which a flush is overdue.
	busyBytesPerSecond = 4 << 20
)

// debt is what the writer has added and the file lacks. A batch counts with its rows or its log entries, whichever is larger.
// Backend.mu guards it.
type debt struct {
	logBytes       int64         // since the last flush began
	sealedBytes    int64         // of the flush in progress
	bytesPerSecond float64       // of the last flush
	slow           bool          // it took a second
	since          time.Time     // when the current flush began, or the next was asked for; otherwise zero
	turn           chan struct{} // closed when a flush begins or ends; nil while nobody waits
}

// Charge adds the size of its raft entries to the open batch. It belongs to the writer.
func (b *Backend) Charge(logBytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.logBytes += logBytes
}

// beginFlush moves the committed batches to the flush. The caller holds mu.
func (b *Backend) beginFlush() {
	b.sealedBytes, b.logBytes, b.since = max(b.logBytes, b.flushingBytes), 0, b.flushBegan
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

// room returns how much the writer may add now. If that is less than wantBytes, wait is the time until the current flush allows them, or
// never. The caller holds mu.
func (b *Backend) room(wantBytes int64) (bytes int64, wait time.Duration) {
	rate := max(b.bytesPerSecond, quickBytesPerSecond)
	if b.slow {
		rate = max(b.bytesPerSecond, slowBytesPerSecond)
	}
	work := max(rate, float64(b.sealedBytes))
	first := min(max(work/4, minAllowanceBytes), float64(b.o.PendingBytes/2))
	limit := min(max(b.o.StallBytes, b.o.PendingBytes), b.o.PendingBytes+b.o.StallBytes-b.sealedBytes)
	used := max(b.logBytes, b.committed.bytes)
	if bytes = min(int64(first), limit) - used; bytes >= wantBytes || b.since.IsZero() {
		return bytes, never
	}
	period, elapsed := work/rate, time.Since(b.since).Seconds()
	if bytes = int64(min(first*math.Exp2(elapsed/period), float64(limit))) - used; used+wantBytes > limit {
		return bytes, never
	}
	due := period * math.Log2(float64(used+wantBytes)/first)
	return bytes, time.Duration((due-elapsed)*float64(time.Second)) + time.Millisecond
}

// AwaitRoom waits until the writer may add to the table, and returns how many bytes. The writer calls it before a batch, which may exceed
// that by an entry. It also returns once the backend has failed or is closed. Error: that of ctx.
func (b *Backend) AwaitRoom(ctx context.Context) (bytes int64, err error) {
	err = b.awaitTurns(ctx, func() (done bool, wait time.Duration) {
		bytes, wait = b.room(1)
		return bytes > 0, wait
	})
	return bytes, err
}

// Admit delays a write until it leaves as much room as it takes, so that smaller ones do not wait behind it. One that does not fit passes between
// two flushes, or once the file has all earlier changes. Any goroutine may call Admit. Errors: that of ctx, and context.DeadlineExceeded after timeout.
func (b *Backend) Admit(ctx context.Context, bytes int64, timeout time.Duration) error {
	b.mu.RLock()
	room, _ := b.room(2 * bytes)
	owed := b.commits
	b.mu.RUnlock()
	if room >= 2*bytes {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return b.awaitTurns(ctx, func() (done bool, wait time.Duration) {
		room, wait := b.room(2 * bytes)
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
