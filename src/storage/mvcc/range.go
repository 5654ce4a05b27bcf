package mvcc

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc/index"
)

// SortOrder is the order of a range.
type SortOrder uint8

// The sort orders. None sorts in ascending order, by key or by the target if another is set.
const (
	None SortOrder = iota
	Ascend
	Descend
)

// SortTarget is what a range is sorted by.
type SortTarget uint8

// The sort targets, numbered as in the protocol.
const (
	ByKey SortTarget = iota
	ByVersion
	ByCreate
	ByMod
	ByValue
)

// RangeOptions select and order what a range returns.
type RangeOptions struct {
	// Revision to read at; 0 or less = current.
	Revision int64
	// Limit of key-values; 0 or less = none.
	Limit int64
	// CountOnly returns no key-values; KeysOnly returns them without their values.
	CountOnly, KeysOnly bool
	// NoCount leaves Count undefined for a range with a limit. At an old revision that avoids scanning the whole interval.
	NoCount bool
	// MaxBytes is like Limit for the total size of the key-values, except that the first one is always returned. It applies only
	// to ranges in ascending key order. 0 or less = none.
	MaxBytes int64
	// Transient means that emit does not retain its argument, which lets Txn.Range reuse a buffer.
	Transient bool
	// Limiter bounds the work of the range. nil = unbounded.
	Limiter Limiter
	// The bounds are inclusive; 0 = none.
	MinModRevision, MaxModRevision, MinCreateRevision, MaxCreateRevision int64

	Order  SortOrder
	Target SortTarget
}

// A Limiter bounds the work of ranges. Its methods are called on the goroutine of the range. Outside a transaction the store is not
// locked during the calls.
type Limiter interface {
	// Visit is called after each chunk of the index with the number of keys visited, including deleted ones. If it returns false,
	// the range fails with ErrLimit.
	Visit(keys int) bool
	// Allocate is called before a sort takes working memory, and with a negative size when it is done. If it returns false, the range
	// fails with ErrLimit.
	Allocate(bytes int64) bool
	// Pace is called between the steps of a long range, outside a transaction only. It may sleep briefly.
	Pace()
}

// ErrLimit means that a Limiter stopped a range. An emit function may return it too. The caller is expected to try again with
// higher limits, so the range does not count in the metrics.
var ErrLimit = errors.New("mvcc: the range exceeds its limits")

// RangeInfo is what a range returns besides the key-values.
type RangeInfo struct {
	// Revision of the store at the read.
	Revision int64
	// Count of the keys in the interval at the revision read, before filters and limit.
	Count int64
	// More reports that the limit truncated the result.
	More bool
	// Kvs is the number of key-values emitted.
	Kvs int
}

// chunkKeys is how many keys of the index a reader visits per lock acquisition; tests lower Store.chunkKeys.
const chunkKeys = 1024

// stepBytes is how much a reader emits between two pauses.
const stepBytes = 64 << 10

// Range reads [key, end): an empty end means key alone, a single zero byte means all keys from key on. emit gets each encoded
// mvccpb.KeyValue in order; the bytes are valid during the call only. emit should not block on the network, because Range pins
// old pages of the file. Errors: ErrCompacted, ErrFutureRevision, ErrLimit, a damage.Error, the context's, and emit's.
func (s *Store) Range(ctx context.Context, key, end []byte, o RangeOptions, emit func(kv []byte) error) (RangeInfo, error) {
	return (&rangeReader{s: s, ctx: ctx, o: o, emit: emit}).metered(key, end)
}

// interval is [from, to); to nil means to the end.
type interval struct {
	from, to []byte
	single   bool
}

func newInterval(key, end []byte) interval {
	switch {
	case len(end) == 0:
		return interval{from: key, single: true}
	case len(end) == 1 && end[0] == 0:
		return interval{from: key}
	}
	return interval{from: key, to: end}
}

// entry is a key at a revision, as the index knows it.
type entry struct {
	key                  []byte // owned by the index; stays valid
	mod, create, version int64
	sub                  int32
	rowBytes             uint32
	leased               bool
}

func newEntry(key []byte, m index.Meta) entry {
	return entry{key: key, mod: m.Mod.Main, sub: m.Mod.Sub, create: m.Create.Main, version: m.Version, rowBytes: m.RowBytes, leased: m.Leased}
}

// keyOnly returns the key-value of a keys-only result.
func (e *entry) keyOnly(lease int64) keyValue {
	return keyValue{key: e.key, create: e.create, mod: e.mod, version: e.version, lease: lease}
}

// rangeReader executes one range request. Outside a transaction it read-locks the store for one small chunk at a time and opens
// its own views.
type rangeReader struct {
	s    *Store
	txn  *Txn // nil outside a transaction
	base *Pin // the current state for this reader; nil means the store's
	ctx  context.Context
	o    RangeOptions
	emit func([]byte) error
	cost *Cost // if set, the reader measures the rows instead of reading them

	in   interval
	at   index.Rev // the last change that the reader sees
	head bool      // the index has no change after at
	info RangeInfo

	protected bool // somebody else's pin keeps at readable
	pinned    bool
	view      *backend.View
	scratch   []byte
	stepBytes int // emitted since the last pause
	views     int // counts the closed views
}

var chunks = sync.Pool{New: func() any { c := make([]entry, 0, chunkKeys); return &c }}

func (r *rangeReader) lock() {
	if r.txn == nil || !r.txn.locked {
		r.s.mu.RLock()
	}
}

func (r *rangeReader) unlock() {
	if r.txn == nil || !r.txn.locked {
		r.s.mu.RUnlock()
	}
}

// pin keeps the revision readable after the lock is released; the caller holds the lock. A transaction needs no pin, since
// compactions come from its own goroutine.
func (r *rangeReader) pin() {
	if r.txn == nil && !r.pinned && !r.protected {
		r.s.pins.add(r.at.Main)
		r.pinned = true
	}
}

func (r *rangeReader) close() {
	r.closeView()
	if r.pinned {
		r.s.pins.remove(r.at.Main)
	}
}

func (r *rangeReader) closeView() {
	if r.view != nil {
		r.view.Close()
		r.view = nil
		r.views++
	}
}

// pause ends a step of a long range. It invalidates the rows that were read, except in a transaction.
func (r *rangeReader) pause() error {
	r.closeView()
	return r.pace()
}

// pace is like pause, but keeps the view.
func (r *rangeReader) pace() error {
	r.stepBytes = 0
	if r.o.Limiter != nil && r.txn == nil {
		r.o.Limiter.Pace()
	}
	if err := r.ctx.Err(); err != nil {
		return fmt.Errorf("range: %w", err)
	}
	return nil
}

// row requires the revision to be pinned, so that any later view has its rows. Do not call it under the lock: opening a view
// blocks while the mmap grows, and that waits for other goroutines' views.
func (r *rangeReader) row(e *entry) ([]byte, error) {
	if r.txn != nil {
		return r.txn.row(e), nil
	}
	if r.view == nil {
		r.view = r.s.b.View()
	}
	return readRow(r.view, e)
}

func readRow(v *backend.View, e *entry) ([]byte, error) {
	raw, tombstone, ok := v.GetRevision(backend.Revision{Main: e.mod, Sub: e.sub})
	if ok && !tombstone {
		return raw, nil
	}
	if err := v.Err(); err != nil {
		return nil, err
	}
	panic(fmt.Sprintf("mvcc: internal error: key %q is in the index, but has no row at revision %d/%d (tombstone: %v); "+
		"a restart rebuilds the index", e.key, e.mod, e.sub, tombstone))
}

func (r *rangeReader) metered(key, end []byte) (RangeInfo, error) {
	info, err := r.run(key, end)
	if !errors.Is(err, ErrLimit) {
		r.s.o.Meter.Ranges.Inc()
	}
	return info, err
}

func (r *rangeReader) run(key, end []byte) (RangeInfo, error) {
	defer r.close()
	r.in = newInterval(key, end)
	r.lock()
	err := r.locate()
	switch {
	case err != nil:
		r.unlock()
	case r.in.single:
		err = r.single()
	case r.o.CountOnly:
		err = r.count()
	case r.sorted():
		err = r.sort()
	default:
		err = r.stream()
	}
	return r.info, err
}

// locate finds the position to read at; the caller holds the lock.
func (r *rangeReader) locate() error {
	if r.s.aborted != nil {
		return r.s.aborted
	}
	current := r.current()
	r.info.Revision = current
	if r.base != nil {
		r.info.Revision = r.base.Revision()
		r.at, r.protected = r.base.position(r.o.Revision)
	}
	if !r.protected {
		rev, err := r.s.revision(r.o.Revision, r.info.Revision)
		if err != nil {
			return err
		}
		r.at = index.EndOf(rev)
	}
	r.head = r.at == index.EndOf(current)
	return nil
}

// Each of the following is entered with the lock held and returns without it.

func (r *rangeReader) single() error {
	m, ok := r.s.index.GetAt(r.in.from, r.at)
	if !ok {
		r.unlock()
		return nil
	}
	e := newEntry(r.in.from, m)
	r.info.Count = 1
	wanted := !r.o.CountOnly && r.wanted(&e)
	if wanted {
		r.pin()
	}
	r.unlock()
	if !wanted {
		return nil
	}
	return r.put(&e)
}

func (r *rangeReader) count() error {
	if r.head {
		r.info.Count = r.s.index.CountLatest(r.in.from, r.in.to)
		r.unlock()
		return nil
	}
	return r.scan(func([]byte, index.Meta) bool {
		r.info.Count++
		return true
	}, nil)
}

// scan visits the interval in chunks. fn is called under the lock and returns false to end; between, if not nil, is
// called after each chunk without the lock.
func (r *rangeReader) scan(fn func(key []byte, m index.Meta) bool, between func() error) error {
	for from := r.in.from; ; {
		next, visited, done := r.s.index.ScanAt(from, r.in.to, r.at, r.s.chunkKeys, fn)
		if !done {
			r.pin()
		}
		r.unlock()
		if r.o.Limiter != nil && !r.o.Limiter.Visit(visited) {
			return ErrLimit
		}
		if between != nil {
			if err := between(); err != nil {
				return err
			}
		}
		if done {
			return nil
		}
		if err := r.pause(); err != nil {
			return err
		}
		r.lock()
		from = r.skipDeleted(next)
	}
}

// skipDeleted returns where a scan continues at or after key; the caller holds the lock. A queue leaves a long run of deleted keys until
// the next compaction, which a read of the newest state need not visit.
func (r *rangeReader) skipDeleted(key []byte) []byte {
	if r.s.aborted != nil || r.at != index.EndOf(r.current()) {
		return key
	}
	return r.s.index.SkipDeleted(key)
}

// current returns the newest revision in the index; the caller holds the lock.
func (r *rangeReader) current() int64 {
	if r.txn != nil {
		return r.txn.Revision()
	}
	return r.s.current.Load()
}

// each calls fn without the lock for the keys that pass the filters, in key order, and sets Count. It stops after limit keys or at
// maxBytes, where those are positive, and then sets More if another key follows.
func (r *rangeReader) each(limit, maxBytes int64, fn func(*entry) error) error {
	counted := r.head || r.o.NoCount
	if r.head && !r.o.NoCount {
		r.info.Count = r.s.index.CountLatest(r.in.from, r.in.to)
	}
	pool := chunks.Get().(*[]entry)
	chunk, used := (*pool)[:0], 0
	defer func() {
		clear(chunk[:max(used, len(chunk))])
		*pool = chunk[:0]
		chunks.Put(pool)
	}()
	r.pin()
	var taken, bytes int64
	return r.scan(func(key []byte, m index.Meta) bool {
		if !counted {
			r.info.Count++
		}
		e := newEntry(key, m)
		if r.info.More || !r.wanted(&e) {
			return true
		}
		if maxBytes > 0 {
			bytes += r.size(&e)
		}
		if taken > 0 && (taken == limit || maxBytes > 0 && bytes > maxBytes) {
			r.info.More = true
			return !counted
		}
		taken++
		chunk = append(chunk, e)
		return true
	}, func() error {
		for i := range chunk {
			if err := fn(&chunk[i]); err != nil {
				return err
			}
		}
		chunk, used = chunk[:0], max(used, len(chunk))
		return nil
	})
}

// stream emits in key order while it scans.
func (r *rangeReader) stream() error { return r.each(r.o.Limit, r.o.MaxBytes, r.put) }

func (r *rangeReader) wanted(e *entry) bool {
	o := &r.o
	return (o.MaxModRevision == 0 || e.mod <= o.MaxModRevision) && (o.MinModRevision == 0 || e.mod >= o.MinModRevision) &&
		(o.MaxCreateRevision == 0 || e.create <= o.MaxCreateRevision) && (o.MinCreateRevision == 0 || e.create >= o.MinCreateRevision)
}

// put emits one key-value.
func (r *rangeReader) put(e *entry) error {
	if r.cost != nil {
		r.cost.add(r.size(e))
		return nil
	}
	if r.stepBytes >= stepBytes {
		if err := r.pace(); err != nil {
			return err
		}
	}
	raw, err := r.encoded(e)
	if err != nil {
		return err
	}
	r.stepBytes += len(raw)
	r.info.Kvs++
	return r.emit(raw)
}

func (r *rangeReader) encoded(e *entry) ([]byte, error) {
	if !r.o.KeysOnly {
		return r.row(e)
	}
	// The index has everything for a keys-only result except the lease id (etcd#22209).
	kv := e.keyOnly(0)
	if e.leased {
		raw, err := r.row(e)
		if err != nil {
			return nil, err
		}
		kv.lease = leaseID(raw)
	}
	if r.txn != nil && !r.o.Transient {
		r.scratch = nil // what a transaction emits stays valid until its end
	}
	r.scratch = kv.appendTo(r.scratch[:0])
	return r.scratch, nil
}
