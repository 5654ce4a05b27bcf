package backend

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
)

/*
The way of a change into the file

An entry is durable in the WALs of a majority before it is applied, so applying it needs no disk: losing the table in a
crash only means that its entries are applied again. That frees the writer from bbolt, whose transactions cost two
fsyncs. A change passes four stages, each owned by one party:

 1. open. The writer (apply) appends it to the active generation: rows of the key bucket to a list that is sorted by
    construction, rows of the small buckets to a log with an index of the newest change. Every View opened from then
    on sees it; what belongs together is made visible by the revision that mvcc publishes, not here.
 2. committed. Commit closes a batch: it notes how long the generation's lists are and which raft entry they cover.
    Only whole batches leave the table, so the file never holds half an entry.
 3. flushing. The flusher cuts the active generation at the last commit. The front is sealed and written, sorted, in
    one bbolt transaction together with the consistent index of exactly that commit (etcd#13766, etcd#14685: index
    and data apart), once the local WAL has synced that entry. The writer goes on in a new generation; it waits
    only when it is too far ahead of the disk (capacity.go), so a slow fsync is not felt as a slow apply.
 4. in the file. In one critical section the sealed generation is dropped and the shared read transaction is replaced
    by one that was opened after the flush. A View takes its parts under the same lock, so it finds every change in
    exactly one place.

Compaction removes rows that no reader can reach, because the index forgot them first. Those deletions skip the table
(stages 1 and 2): they are queued with the number of the batch that announces the compaction and are written, in order,
in a transaction that also holds that batch or follows it (etcd#17780: rows gone, announcement lost). A deletion
rewrites the other rows of its page, and syncs of the WAL wait for those pages. So a transaction takes deletions only
within a budget, and leaves the others in the queue.

bbolt can enlarge its map only while no read transaction is open, and the shared one is open always. A flush that might
outgrow the map therefore gives the shared transaction up first; new views wait until it is done, old ones are waited
for by bbolt. A generous initial map makes that rare.
*/

// run is the flusher.
func (b *Backend) run() {
	defer close(b.done)
	defer b.refuseSwap()
	for b.awaitDue() {
		if !b.flush() || !b.swapIfAsked() {
			return
		}
	}
	b.flushAll()
}

// flushAll is the last flush, and those for the deletions that it leaves.
func (b *Backend) flushAll() {
	for more := true; more; {
		more = b.flush() && b.unfinished
	}
}

// job is what one flush writes.
type job struct {
	gen         *genView
	applied     Applied
	commits     uint64
	deferredOps []deferredOp
	taken       int          // how many operations of the queue deferredOps and postponed stand for
	postponed   []deferredOp // what write has taken off the end of deferredOps
}

// flush writes the pending work, if any, and reports whether the backend is still healthy.
func (b *Backend) flush() bool {
	j, ok := b.seal()
	if !ok {
		return b.Err() == nil
	}
	if !b.awaitLog(j) {
		return false
	}
	b.requireFlushSpace()
	grow := b.prepareGrowth(j)
	if b.beforeWrite != nil {
		b.beforeWrite()
	}
	begun := time.Now()
	stats, err := write(b.db, &j, b.flushedApplied, b.deletionBudget(j))
	var tx *readTx
	if err == nil {
		b.o.Meter.committed(begun, stats)
		tx, err = newReadTx(b.db)
	}
	if err != nil {
		b.fail(damage.In(b.o.Path, fmt.Errorf("backend %s: flush up to raft index %d: %w", b.o.Path, j.applied.Index, err)), grow)
		return false
	}
	b.sums.update(b.db.pages.File().State) // before publish, which lets Flush return
	b.publish(j, tx, grow)
	b.mirror(j)
	b.paceDeletions(j, begun)
	return true
}

// seal cuts the active generation at the last commit.
func (b *Backend) seal() (j job, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unfinished = false
	due := 0
	for due < len(b.deferredOps) && b.deferredOps[due].after <= b.commits {
		due++
	}
	if b.err != nil || b.abandoned || (b.flushedCommits == b.commits && due == 0) {
		return j, false
	}
	j = job{applied: b.applied, commits: b.commits, deferredOps: slices.Clone(b.deferredOps[:due]), taken: due}
	gen := b.active.view(&b.committed)
	j.gen = &gen
	b.flushing, b.flushingBytes, b.flushBegan = &gen, b.committed.bytes, time.Now()
	b.active = b.active.tail(b.committed)
	b.committed = mark{}
	b.beginFlush()
	return j, true
}

// awaitLog waits until the raft log has the entries of a job, and reports whether it does. The log reports its own failure.
func (b *Backend) awaitLog(j job) bool {
	if b.o.AwaitLog == nil {
		return true
	}
	err := b.o.AwaitLog(j.applied.Index)
	if err != nil {
		b.mu.Lock()
		b.err = cmp.Or(b.err, fmt.Errorf("backend %s: the WAL has not synced raft index %d: %w", b.o.Path, j.applied.Index, err))
		b.progress.Broadcast()
		b.mu.Unlock()
	}
	return err == nil
}

// prepareGrowth releases the shared transaction if a job may need a larger mmap, and reports whether it did.
func (b *Backend) prepareGrowth(j job) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.size.Load()+b.growthBytes(j) <= b.mapped {
		return false
	}
	b.spillSnapshots(math.MaxInt64) // remapping waits for every snapshot
	b.cur.release()
	b.cur = nil
	b.reopen = make(chan struct{})
	return true
}

// growthBytes returns an upper bound on what a flush adds to the file: rows, half-filled pages and rewritten paths. An
// underestimate deadlocks: bbolt would wait for the shared transaction, which the flusher holds while it waits for bbolt. A
// deletion rewrites the other rows of its page, which may be megabytes, but all deletions together rewrite at most the size in
// use. The caller holds mu.
func (b *Backend) growthBytes(j job) int64 {
	ops, rewritten := int64(j.gen.changes()), int64(0)
	for _, l := range j.deferredOps {
		ops += int64(len(l.deletes) + 1)
		if len(l.deletes) > 0 {
			rewritten = b.sizeInUse.Load()
		}
	}
	pathBytes := 3 * b.db.pageBytes()
	return 3*b.flushingBytes + rewritten + ops*pathBytes + 16<<20
}

// publish moves readers to the transaction that was opened after the flush.
func (b *Backend) publish(j job, tx *readTx, grow bool) {
	size, inUse := b.db.sizeOf(tx)
	b.mu.Lock()
	old := b.cur
	b.cur = tx
	b.flushing, b.flushingBytes = nil, 0
	b.endFlush()
	b.setSize(size, inUse) // atomically with dropping the flushed rows, or they would count twice
	b.flushedApplied, b.flushedCommits = j.applied, j.commits
	b.deferredOps = slices.Concat(j.postponed, b.deferredOps[j.taken:])
	if b.unfinished = len(j.postponed) > 0; b.unfinished {
		b.flushedDeferredSeq = j.postponed[0].seq - 1
	} else if n := len(j.deferredOps); n > 0 {
		b.flushedDeferredSeq = j.deferredOps[n-1].seq
	}
	b.spillSnapshots(b.size.Load())
	b.mapped = max(b.mapped, mapSize(b.size.Load()+b.db.pageBytes()))
	if grow {
		close(b.reopen)
	}
	b.progress.Broadcast()
	b.mu.Unlock()
	if old != nil {
		old.release()
	}
}

// fail records a fatal error, and reports the first one. The table keeps the unflushed changes, so reads stay consistent.
func (b *Backend) fail(err error, grow bool) {
	found := damage.As(err)
	if found != nil {
		b.damage.CompareAndSwap(nil, found)
	}
	b.mu.Lock()
	first := b.err == nil && !b.abandoned
	b.err = cmp.Or(b.err, err)
	if grow {
		var txErr error
		if b.cur, txErr = newReadTx(b.db); damage.As(txErr) != nil {
			b.damage.CompareAndSwap(nil, damage.As(damage.In(b.o.Path, txErr)))
		}
		close(b.reopen)
	}
	b.progress.Broadcast()
	b.mu.Unlock()
	if first && found == nil {
		b.o.Logger.Error("failed to write the database; this member must stop. Check the disk and its free space",
			zap.String("path", b.o.Path), zap.Error(err))
	}
	if first && b.o.OnFatal != nil {
		b.o.OnFatal(err)
	}
}

// setSize records the file sizes. The caller holds mu.
func (b *Backend) setSize(size, inUse int64) {
	b.size.Store(size)
	b.sizeInUse.Store(inUse)
	b.updateSizeAhead()
}

// sizeOf returns the total and in-use size of the file. Pages that become reusable once the current readers close count as free.
func (db *database) sizeOf(tx *readTx) (size, inUse int64) {
	size = tx.tx.Size()
	stats := db.Stats()
	return size, size - int64(stats.FreePageN+stats.PendingPageN)*db.pageBytes()
}
