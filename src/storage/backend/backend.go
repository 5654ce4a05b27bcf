// Package backend manages the store file: a bbolt database behind an in-memory table of applied but unflushed changes.
package backend

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
	"quoin.dev/storage/internal/boltfile"
)

// Defaults of Options; the first two are etcd's.
const (
	defaultBatchInterval = 100 * time.Millisecond
	defaultBatchLimit    = 10_000
	defaultPendingBytes  = 64 << 20
	defaultMmapBytes     = 256 << 30
)

// rowOverheadBytes is the memory that a row in the table takes in addition to its key and value.
const rowOverheadBytes = 64

// Options configure a Backend. Only Path is required.
type Options struct {
	// Path of the bbolt file; it is created when missing unless ReadOnly is set.
	Path string
	// BatchInterval is the longest time a committed batch stays unflushed. 0 = 100 ms.
	BatchInterval time.Duration
	// QuotaBytes is the size near which deletions and defragmentation stop yielding to writes. It is not enforced. 0 = none.
	QuotaBytes int64
	// BatchLimit is the number of changes that starts a flush before the interval is over. 0 = 10 000.
	BatchLimit int
	// PendingBytes bounds the memory of the table: Commit waits while more is pending. It also bounds the pages that one flush
	// rewrites for DeleteLater. 0 = 64 MiB.
	PendingBytes int64
	// StallBytes are allowed in addition to PendingBytes. AwaitRoom grants them only behind a stalled disk.
	StallBytes int64
	// AwaitLog, if not nil, returns once the raft log is durable up to an index. Each flush calls it first, so that the file is never
	// ahead of that log. After an error nothing more is flushed, and OnFatal is not called.
	AwaitLog func(index uint64) error
	// MmapBytes is the address space reserved for the file. It should be generous: growing beyond it blocks writes until no
	// reader is open. 0 = 256 GiB. Open reserves less if that much is not available.
	MmapBytes uint64
	// SnapshotSlackBytes is how much the file may grow because of a slowly read Snapshot. Beyond that, the unread part is
	// spilled to a temporary file. 0 = an eighth of the file, at least 64 MiB.
	SnapshotSlackBytes int64
	// FreelistArray selects bbolt's array freelist instead of the hash map.
	FreelistArray bool
	// NoSync disables fsync. The file then survives a process crash, but not a machine crash.
	NoSync bool
	// Mlock locks the file in memory; it is not supported on Windows. Open, and any flush that grows the file, fails if it
	// would exceed the limit on locked memory.
	Mlock bool
	// ReadOnly is for tools: nothing is written, a shared lock is taken.
	ReadOnly bool
	// SkipFreePages spares a ReadOnly open three passes over the file. All pages then count as in use.
	SkipFreePages bool
	// LocateDamage keeps the checksum of each page in a file next to the database, named like it with ".sums" appended. Damage is
	// detected without that file. With it, Open can name the page, and Salvage can tell which pages are intact.
	LocateDamage bool
	// Verified spares Open its pass over the file. Open fails if the file has other contents by now.
	Verified *VerifiedFile
	// duringPass may scan parts of the file while Open verifies it.
	duringPass func(*boltfile.Pass)
	// built describes an unfinished copy that this process has just written. It is synced once at the end, not in every transaction.
	built *boltfile.State
	peek  bool // of the Key bucket, only the pages on the way to its last row are verified
	// closeBeforeRename means that a file must be closed before a rename can replace it. It is always true on Windows.
	closeBeforeRename bool
	// LockWait is how long to wait for another process that has the file open. 0 = 1 s.
	LockWait time.Duration
	// OpenFile is a hook for fault injection. nil = vfs.OpenFile.
	OpenFile func(name string, flag int, perm os.FileMode) (*os.File, error)
	// Rename and SyncDir are also hooks for fault injection. nil = use the operating system.
	Rename  func(from, to string) error
	SyncDir func(name string) error
	// FreeBytes returns the free space on the disk that holds dir. nil = ask the operating system.
	FreeBytes func(dir string) (int64, error)
	// RequireSpace, if set, frees that much space on the file's disk before a flush, and reports whether it has. RequestSpace does so for
	// a defragmentation, which fails without harm.
	RequireSpace func(bytes int64) bool
	RequestSpace func(bytes int64)
	// Transfers, if set, tracks the Snapshots.
	Transfers *Transfers
	// OnFatal is called once, when a flush fails or any operation finds damage (see damage.As). Nothing is flushed after that, so
	// the caller must stop using the backend. It must not block. nil = the error is only recorded and returned by Flush.
	OnFatal func(error)
	Logger  *zap.Logger
	// Meter receives the metrics. nil = discard them.
	Meter *Meter
}

// Backend is the store file and its table. The writer methods (Put, PutRevision, Delete, Commit) belong to one
// goroutine; all others may be called from any.
type Backend struct {
	o      Options
	sealed bool
	db     *database // only the flusher changes it, under mu; the flusher reads it without mu

	sums *sumsFile // nil without LocateDamage; belongs to the flusher

	damage           atomic.Pointer[damage.Error] // the first that was found
	size, sizeInUse  atomic.Int64
	inUseAhead       atomic.Int64  // the value of SizeInUseAhead; written under mu
	spillBytes       atomic.Int64  // what the spills in progress have yet to write
	spilledDownloads atomic.Int64  // the snapshots with Snapshot.counted
	swaps            atomic.Uint64 // odd while the flusher replaces the file

	// mu guards everything below. It is held for table operations only, never across I/O. It is the innermost lock
	// of the storage packages.
	mu       sync.RWMutex
	progress sync.Cond // uses mu; broadcast after each flush and on fatal errors

	active        *generation // takes writes
	flushing      *genView    // being written; nil between flushes
	flushingBytes int64       // bytes of flushing
	flushBegan    time.Time   // of flushing
	committed     mark        // the part of active that whole batches cover
	openOps       int         // changes since the last Commit
	lastKey       Revision    // newest row of the Key bucket

	applied        Applied // of the last Commit; ConfState only if it is not in the file yet
	flushedApplied Applied // as stored in the file

	commits, flushedCommits         uint64       // number of batches committed, and flushed
	deferredOps                     []deferredOp // includes those that are being flushed
	deferredSeq, flushedDeferredSeq uint64

	snapshots map[*Snapshot]struct{} // open snapshots that pin pages of the file

	defragmented chan struct{} // closed when the running defragmentation ends; nil if none is running
	mirrored     *defragCopy   // gets every flush as well; nil between defragmentations
	swapping     *defragCopy   // waiting to replace the file

	cur    *readTx       // shared read transaction; nil while the map grows
	reopen chan struct{} // closed when cur is set again
	mapped int64         // lower bound of the mapped size

	err               error
	closed, abandoned bool

	schedule
	debt

	kick, stop, done chan struct{}

	deletions *Pacer // flusher only

	beforeWrite func() // test hook: called by the flusher before it writes a transaction
}

// deferredOp is a write that bypasses the table, so readers do not see it before it is flushed. It may be flushed with or after
// the batch whose number is in the field after.
type deferredOp struct {
	after   uint64
	seq     uint64
	bucket  Bucket
	deletes [][]byte
	key     []byte
	value   []byte
}

// Open opens or creates the file and starts the flusher.
func Open(o Options) (*Backend, error) {
	if o.BatchInterval <= 0 {
		o.BatchInterval = defaultBatchInterval
	}
	if o.BatchLimit <= 0 {
		o.BatchLimit = defaultBatchLimit
	}
	if o.PendingBytes <= 0 {
		o.PendingBytes = defaultPendingBytes
	}
	o = o.withFileDefaults()
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	if o.Meter == nil {
		o.Meter = NewMeter()
	}
	db, mapped, err := openFile(o)
	if err != nil {
		return nil, err
	}
	o.Verified = nil // it describes neither later transactions nor later files
	b := &Backend{
		o: o, db: db, mapped: mapped, sealed: db.pages.File().Sealed(),
		active: newGeneration(), snapshots: map[*Snapshot]struct{}{},
		kick: make(chan struct{}, 1), stop: make(chan struct{}), done: make(chan struct{}),
	}
	b.progress.L = &b.mu
	if err := b.load(); err != nil {
		_ = db.Close()
		return nil, err
	}
	if o.ReadOnly {
		close(b.done)
	} else {
		b.sums = openSums(o, db.pages.File().State)
		go b.run()
	}
	return b, nil
}

// load reads what the writer has to know before its first write.
func (b *Backend) load() error {
	tx, err := newReadTx(b.db)
	if err != nil {
		return openError(b.o.Path, err)
	}
	last, _, err := tx.pages.Last(tx.buckets[Key])
	if err != nil {
		tx.release()
		return openError(b.o.Path, err)
	}
	b.cur = tx
	b.setSize(b.db.sizeOf(tx)) // no lock needed: b is not shared yet
	v := b.View()
	defer v.Close()
	if b.flushedApplied, err = v.Applied(); err == nil && last != nil {
		b.lastKey, _, err = ParseRevisionKey(last)
	}
	if err != nil {
		tx.release()
		return cmp.Or(v.Err(), corruptError(b.o.Path, err))
	}
	b.applied = b.flushedApplied
	return nil
}

// Err returns the fatal error that stopped the backend, or nil.
func (b *Backend) Err() error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.err
}

// Size is the length of the data in the file in bytes, free pages included.
func (b *Backend) Size() int64 { return b.size.Load() }

// SizeInUse is Size without free pages.
func (b *Backend) SizeInUse() int64 { return b.sizeInUse.Load() }

// SizeAhead estimates what Size will be once all pending changes are flushed. They use free pages first, then grow the file.
// Quota checks use it because the file lags behind.
func (b *Backend) SizeAhead() int64 { return max(b.size.Load(), b.inUseAhead.Load()) }

// SizeInUseAhead is SizeAhead without free pages.
func (b *Backend) SizeInUseAhead() int64 { return b.inUseAhead.Load() }

// updateSizeAhead brings SizeInUseAhead up to date. The caller holds mu.
func (b *Backend) updateSizeAhead() {
	b.inUseAhead.Store(b.sizeInUse.Load() + b.active.bytes + b.flushingBytes)
}

// closeWait and abandonWait limit how long Close and Abandon wait for a View that is still open.
const (
	closeWait   = 10 * time.Second
	abandonWait = 100 * time.Millisecond
)

// Close flushes every committed batch, drops uncommitted changes and closes the file. The caller must close all views first;
// Close waits at most closeWait for them.
func (b *Backend) Close() error { return b.close(false) }

// Abandon closes the file without flushing, as a crash would. It is for a file that is about to be replaced, and for tests.
//
// It does not wait for a Snapshot that is being sent over a slow network. That Snapshot keeps the old file open until its own
// Close, even if the file is renamed or removed. On systems that cannot replace an open file, the Snapshot spills its unread
// part to a temporary file, and Abandon waits for that.
func (b *Backend) Abandon() error { return b.close(true) }

func (b *Backend) close(abandon bool) error {
	b.mu.Lock()
	if b.closed {
		b.mu.Unlock()
		return nil
	}
	b.closed, b.abandoned = true, abandon
	b.progress.Broadcast()
	b.mu.Unlock()
	close(b.stop)
	<-b.done
	b.sums.close()

	wait := closeWait
	if abandon && !b.o.closeBeforeRename {
		wait = abandonWait
	}
	b.awaitDefragmentation(wait)
	b.mu.Lock()
	err := b.err
	if b.o.closeBeforeRename {
		b.spillSnapshots(math.MaxInt64)
	}
	if b.cur != nil {
		b.cur.release()
		b.cur = nil
	}
	b.mu.Unlock()
	closed := make(chan error, 1)
	go func() { closed <- b.db.Close() }() // waits for the last reader
	select {
	case cerr := <-closed:
		if b.Damage() != nil {
			dropCached(b.o.Path) // so that the next Open verifies what is on the disk
		}
		if err == nil && cerr != nil {
			err = fmt.Errorf("close backend %s: %w", b.o.Path, cerr)
		}
	case <-time.After(wait):
		if err == nil && !abandon {
			err = fmt.Errorf("close backend %s: a reader was still open after %v", b.o.Path, wait)
		}
	}
	return err
}
