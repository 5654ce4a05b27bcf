package backend

import "time"

// slowestBytesPerSecond is the rate below which a flush is overdue. It tells a disk that stalls from one that is busy: a stall usually
// catches a small flush, which is overdue at once, whereas a heavy load makes the flushes large.
const slowestBytesPerSecond = 4 << 20

// OverdueFor returns by how much the current flush has exceeded the time that a slow disk needs for its size, or 0.
func (b *Backend) OverdueFor(now time.Time) time.Duration {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.flushing == nil {
		return 0
	}
	return max(0, now.Sub(b.flushDeadline()))
}

// flushDeadline returns when the current flush is overdue. Between flushes, that has passed. The caller holds mu.
func (b *Backend) flushDeadline() time.Time {
	return b.flushBegan.Add(time.Duration(float64(b.flushingBytes) / slowestBytesPerSecond * float64(time.Second)))
}

// awaitCapacity waits while the table is full. Behind a busy disk that is at PendingBytes, because a larger table would only take more
// memory. Behind a stalled disk the table may grow by StallBytes. While such a backlog is flushed, new changes still have their half
// of PendingBytes. The caller holds mu.
func (b *Backend) awaitCapacity() {
	for b.err == nil && !b.closed {
		bytes := b.active.bytes + b.flushingBytes
		if bytes <= b.o.PendingBytes {
			return
		}
		untilOverdue := time.Until(b.flushDeadline())
		mayGrow := bytes <= b.o.PendingBytes+b.o.StallBytes
		if mayGrow && (untilOverdue <= 0 || b.active.bytes <= b.o.PendingBytes/2) {
			return
		}
		b.wantedCommits = b.commits
		b.wake()
		if !mayGrow {
			b.progress.Wait()
			continue
		}
		timer := time.AfterFunc(untilOverdue, func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.progress.Broadcast()
		})
		b.progress.Wait()
		timer.Stop()
	}
}
