// Package mvcc is the multi-version key space: every change makes a revision, and reads see any revision that has not
// been compacted.
package mvcc

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc/index"
)

var (
	// ErrCompacted means that the revision is below the compact revision.
	ErrCompacted = errors.New("mvcc: required revision has been compacted")
	// ErrFutureRevision means that the revision is above the current one.
	ErrFutureRevision = errors.New("mvcc: required revision is a future revision")
	// ErrClosed means that the store was closed while the call waited.
	ErrClosed = errors.New("mvcc: closed")
)

// noCompaction is the compact revision of a store that was never compacted.
const noCompaction = -1

// LeaseTracker is notified when a key is attached to or detached from a lease. The writer goroutine calls it with the store
// locked, so it must not call the store.
type LeaseTracker interface {
	Attach(lease int64, key []byte)
	Detach(lease int64, key []byte)
}

// Options configure a Store; the zero value works.
type Options struct {
	Logger *zap.Logger
	// Leases may be nil.
	Leases LeaseTracker
	// CompactionBatch is the number of revisions that compaction deletes before it pauses. 0 = 1000.
	CompactionBatch int
	// CompactionPause is how long it pauses. 0 = 10 ms.
	CompactionPause time.Duration
	// Meter receives the metrics. nil = discard them.
	Meter *Meter
	// NoCompaction keeps Open from resuming an interrupted compaction. It is for read-only tools.
	NoCompaction bool
	// Loaded spares Open its pass over the rows. The backend must have been opened with Loaded.File, and have no new key rows.
	Loaded *Loaded

	spanBytes int64 // for tests; see spanList.maxBytes
}

// Store is the key space over one backend.
//
//	compacted <= current + 1 transaction in progress
//	a pinned revision is never below a compaction whose deletions have begun
//
// There is one writer: the goroutine that calls Commit on the backend also calls Begin, End and Compact. Any goroutine may
// read. A reader pins its revision, so it needs the lock for only one small chunk of the index at a time. It reads rows without
// the lock: it opens a view after unlocking and closes it before locking for the next chunk.
type Store struct {
	b *backend.Backend
	o Options

	// mu guards the fields up to anyLease. It is taken before the backend's lock. A transaction holds it from its
	// first change to its end, so that readers see whole transactions. It is not held across I/O, except when a transaction
	// reads the row of a leased key that it replaces.
	mu        sync.RWMutex
	index     *index.Index
	current   atomic.Int64 // written under mu
	compacted atomic.Int64 // written under mu
	bumps     []backend.Revision
	running   spanList // the running checksum
	aborted   error    // why a transaction could not be completed; guarded by mu
	anyLease  bool     // some key has had a lease, so Put must check the key that it replaces

	pins    pins
	compact compactor

	// hashing is held for reading by HashKV, so that Close can wait for it, and guards closed. It is taken before mu.
	hashing sync.RWMutex
	closed  bool

	txn Txn // reused, since only one transaction runs at a time

	chunkKeys, rowsPerView, sortBatchRevisions int // the constants of the same names; tests override them
}

// Open rebuilds the index from the rows of the backend and resumes an interrupted compaction. The caller still owns the backend
// and closes it after the Store.
func Open(b *backend.Backend, o Options) (*Store, error) {
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	if o.CompactionBatch <= 0 {
		o.CompactionBatch = 1000
	}
	if o.CompactionPause <= 0 {
		o.CompactionPause = 10 * time.Millisecond
	}
	if o.Meter == nil {
		o.Meter = NewMeter()
	}
	s := new(Store)
	if o.Loaded != nil {
		s = o.Loaded.rows.s
	}
	s.b, s.o, s.chunkKeys, s.rowsPerView, s.sortBatchRevisions = b, o, chunkKeys, rowsPerView, sortBatchRevisions
	s.running.maxBytes = o.spanBytes
	s.pins.init()
	// Two workers per processor keep it busy while one waits for its turn.
	pending, err := s.restore(restorePartBranches, min(2*runtime.GOMAXPROCS(0), restoreMaxWorkers))
	if err != nil {
		return nil, fmt.Errorf("rebuild the index: %w", err)
	}
	s.compact.start(s)
	if pending && !o.NoCompaction {
		s.compact.add(newCompaction(s.compacted.Load(), noCompaction, true))
	}
	return s, nil
}

// Close stops background work and cancels HashKV calls, which return ErrClosed. Transactions and other reads must have finished.
func (s *Store) Close() {
	s.compact.close()
	s.hashing.Lock() // waits for running HashKV calls
	defer s.hashing.Unlock()
	s.closed = true
}

// Revision is the current revision: that of the last change, 1 in an empty store.
func (s *Store) Revision() int64 { return s.current.Load() }

// CompactRevision is the revision of the last compaction, -1 if there was none.
func (s *Store) CompactRevision() int64 { return s.compacted.Load() }

// Keys is the number of keys at the current revision.
func (s *Store) Keys() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.index.Len()
}

// IndexBytes is the memory that the index takes.
func (s *Store) IndexBytes() int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.index.Bytes()
}

// revision checks a requested revision against the current one; 0 and less mean current.
func (s *Store) revision(asked, current int64) (int64, error) {
	switch {
	case asked > current:
		return 0, ErrFutureRevision
	case asked <= 0:
		return current, nil
	case asked < s.compacted.Load():
		return 0, ErrCompacted
	}
	return asked, nil
}

// pins counts the readers of revisions that compaction has to wait for. Its lock is innermost.
type pins struct {
	mu sync.Mutex
	// Most readers pin the same revision, so one is counted next to the lock. It may have further readers in count.
	common      int64
	commonCount int
	count       map[int64]int
	changed     chan struct{} // closed when a revision may have lost its last reader; nil while nobody waits
}

func (p *pins) init() { p.count = map[int64]int{} }

func (p *pins) add(rev int64) {
	p.mu.Lock()
	if p.commonCount == 0 || p.common == rev {
		p.common, p.commonCount = rev, p.commonCount+1
	} else {
		p.count[rev]++
	}
	p.mu.Unlock()
}

func (p *pins) remove(rev int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var left int
	if p.commonCount > 0 && p.common == rev {
		p.commonCount--
		left = p.commonCount
	} else if left = p.count[rev] - 1; left > 0 {
		p.count[rev] = left
	} else {
		delete(p.count, rev)
	}
	if left == 0 && p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

// below returns nil if no revision below rev is pinned, else a channel that is closed when that may have changed.
func (p *pins) below(rev int64) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	pinned := p.commonCount > 0 && p.common < rev
	for r := range p.count {
		pinned = pinned || r < rev
	}
	if !pinned {
		return nil
	}
	if p.changed == nil {
		p.changed = make(chan struct{})
	}
	return p.changed
}

// waitBelow returns when no revision below rev is pinned.
func (p *pins) waitBelow(ctx context.Context, rev int64) error {
	for changed := p.below(rev); changed != nil; changed = p.below(rev) {
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
