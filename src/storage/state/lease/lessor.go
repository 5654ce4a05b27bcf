package lease

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"quoin.dev/storage/leasepb"
	"quoin.dev/storage/schema"
)

// Lessor is the table of leases. Only the applier changes it; any goroutine may read it. It does not track time: the leader
// detects expired leases and revokes them through the log.
//
// A key is attached to at most one lease at a time. Attachments are not rows of their own: the store attaches every
// key again when it rebuilds its index.
type Lessor struct {
	options Options
	rows    schema.Writer // writes rows to the batch that is being applied
	clock   *Clock        // notified of every change

	mu             sync.RWMutex // guards leases and the keys in them; held for lookups and copies only
	leases         map[ID]*entry
	digest         schema.SetSum // of leases
	keys, keyBytes int64         // the number of all attached keys, and the sum of their lengths
	large          map[ID]*entry // the leases that are or were large

	sorting sync.Mutex // guards entry.sorted among readers; it is taken after mu
}

type entry struct {
	Lease
	keys     map[string]struct{} // nil until there is one: most leases have few keys or none
	sorted   *keySet             // the same keys; nil until EveryRange needs their order
	keyBytes int64               // the sum of their lengths
}

// Estimates of the memory of a lease with its countdown, and of a key besides its bytes.
const (
	leaseBytes       = 448
	attachedKeyBytes = 56
	// largeLeaseBytes of keys make a lease large.
	largeLeaseBytes = 128 << 10
)

// New returns a table without leases that persists into rows.
func New(rows schema.Writer, o Options) *Lessor {
	l := &Lessor{options: o, rows: rows, clock: o.Clock, leases: map[ID]*entry{}, large: map[ID]*entry{}}
	if l.clock == nil {
		l.clock = NewClock()
	}
	return l
}

// Load returns the table that the stored rows describe, without keys; it persists further changes into rows.
func Load(stored schema.Reader, rows schema.Writer, o Options) (*Lessor, error) {
	l := New(rows, o)
	leases, err := schema.Leases(stored)
	if err != nil {
		return nil, err
	}
	for _, row := range leases {
		l.leases[ID(row.ID)] = &entry{Lease: Lease{ID(row.ID), row.TTL, row.RemainingTTL}}
		l.digest += l.leases[ID(row.ID)].digest()
	}
	return l, nil
}

func (l *Lessor) persist(e *entry) {
	schema.PutLease(l.rows, &leasepb.Lease{ID: int64(e.ID), TTL: e.TTL, RemainingTTL: e.RemainingTTL})
}

// Grant makes a lease. A TTL below the minimum, also 0 or a negative one, is raised to it. Errors: ErrNotFound for
// id 0, which names no lease, ErrTTLTooLarge, ErrExists.
func (l *Lessor) Grant(id ID, ttl int64) (Lease, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case id == None:
		return Lease{}, ErrNotFound
	case ttl > MaxTTL:
		return Lease{}, ErrTTLTooLarge
	case l.leases[id] != nil:
		return Lease{}, ErrExists
	}
	e := &entry{Lease: Lease{ID: id, TTL: max(ttl, l.options.MinTTL)}}
	l.leases[id] = e
	l.digest += e.digest()
	l.persist(e)
	l.clock.Granted(e.Lease)
	l.clock.meter.Granted.Inc()
	l.clock.meter.TTL.Count(e.TTL)
	return e.Lease, nil
}

// Revoke removes a lease and returns its attached keys in byte order, so that every member deletes them in the same order. The
// caller deletes them in the same batch. Error: ErrNotFound.
func (l *Lessor) Revoke(id ID) ([][]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.leases[id]
	if e == nil {
		return nil, ErrNotFound
	}
	delete(l.leases, id)
	l.digest -= e.digest()
	l.keys, l.keyBytes = l.keys-int64(len(e.keys)), l.keyBytes-e.keyBytes
	delete(l.large, id)
	schema.DeleteLease(l.rows, int64(id))
	l.clock.Revoked(id)
	l.clock.meter.Revoked.Inc()
	return sortedKeys(e), nil
}

// Checkpoint records the remaining TTL of a lease in seconds. 0 means the full TTL, as after a renewal. It returns ErrNotFound if
// the lease has been revoked meanwhile.
func (l *Lessor) Checkpoint(id ID, remainingTTL int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.leases[id]
	if e == nil {
		return ErrNotFound
	}
	e.RemainingTTL = remainingTTL
	l.persist(e)
	l.clock.Checkpointed(id, remainingTTL)
	return nil
}

// Attach attaches a key to a lease. It ignores an unknown lease, whose revoke has deleted the key or will delete it.
func (l *Lessor) Attach(id int64, key []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.leases[ID(id)]; e != nil {
		if e.keys == nil {
			e.keys = map[string]struct{}{}
		}
		key, before := string(key), len(e.keys)
		e.keys[key] = struct{}{}
		l.countKey(e, len(e.keys)-before, len(key))
		if e.sorted != nil {
			*e.sorted = e.sorted.with(key)
		}
	}
}

// Detach detaches a key from a lease.
func (l *Lessor) Detach(id int64, key []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.leases[ID(id)]; e != nil {
		before := len(e.keys)
		delete(e.keys, string(key))
		l.countKey(e, len(e.keys)-before, len(key))
		if e.sorted != nil {
			*e.sorted = e.sorted.without(string(key))
		}
	}
}

// countKey records that e has one key more, one less, or the same. The caller holds mu.
func (l *Lessor) countKey(e *entry, change, keyBytes int) {
	e.keyBytes += int64(change * keyBytes)
	l.keyBytes += int64(change * keyBytes)
	l.keys += int64(change)
	if change > 0 && int64(len(e.keys))*attachedKeyBytes+e.keyBytes >= largeLeaseBytes {
		l.large[e.ID] = e
	}
}

// Bytes estimates the memory of all leases with their keys.
func (l *Lessor) Bytes() int64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return int64(len(l.leases))*leaseBytes + l.keys*attachedKeyBytes + l.keyBytes
}

// EachLarge calls fn with the KeySize of each lease whose keys take over 128 KiB, and perhaps of others, in no order. fn must not call
// the Lessor.
func (l *Lessor) EachLarge(fn func(keys, bytes int64)) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, e := range l.large {
		fn(int64(len(e.keys)), e.keyBytes)
	}
}

// KeySize returns the number of keys of a lease, and the sum of their lengths; 0 for an unknown one.
func (l *Lessor) KeySize(id ID) (keys, bytes int64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if e := l.leases[id]; e != nil {
		return int64(len(e.keys)), e.keyBytes
	}
	return 0, 0
}

// Exists tells whether there is such a lease.
func (l *Lessor) Exists(id ID) bool {
	_, ok := l.Lookup(id)
	return ok
}

// Lookup returns a lease.
func (l *Lessor) Lookup(id ID) (Lease, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if e := l.leases[id]; e != nil {
		return e.Lease, true
	}
	return Lease{}, false
}

// Keys returns the keys of a lease in byte order; nil for an unknown one.
func (l *Lessor) Keys(id ID) [][]byte {
	l.mu.RLock()
	defer l.mu.RUnlock()
	e := l.leases[id]
	if e == nil {
		return nil
	}
	return sortedKeys(e)
}

// EveryKey reports whether ok is true for every key of a lease. It returns true for an unknown lease. ok must not call the Lessor.
func (l *Lessor) EveryKey(id ID, ok func(key string) bool) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if e := l.leases[id]; e != nil {
		for key := range e.keys {
			if !ok(key) {
				return false
			}
		}
	}
	return true
}

// fewKeys are checked one by one.
const fewKeys = 4

// EveryRange is like EveryKey, but accept approves all keys from key up to end, exclusive, so those may be skipped. end must be greater
// than key, or empty for no bound. The first call sorts the keys; later ones cost one search for each range.
func (l *Lessor) EveryRange(id ID, accept func(key string) (end string, ok bool)) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	switch e := l.leases[id]; {
	case e == nil:
	case len(e.keys) <= fewKeys:
		for key := range e.keys {
			if _, ok := accept(key); !ok {
				return false
			}
		}
	default:
		keys := l.sorted(e)
		for key, more := keys.seek(""); more; {
			end, ok := accept(key)
			if !ok || end == "" {
				return ok
			}
			key, more = keys.seek(end)
		}
	}
	return true
}

// sorted returns e.sorted, which it creates if needed. The caller holds mu for reading.
func (l *Lessor) sorted(e *entry) keySet {
	l.sorting.Lock()
	defer l.sorting.Unlock()
	if e.sorted == nil {
		e.sorted = new(keySet)
		for _, key := range slices.Sorted(maps.Keys(e.keys)) {
			*e.sorted = e.sorted.with(key)
		}
	}
	return *e.sorted
}

// List returns all leases by id.
func (l *Lessor) List() []Lease {
	l.mu.RLock()
	list := make([]Lease, 0, len(l.leases))
	for _, e := range l.leases {
		list = append(list, e.Lease)
	}
	l.mu.RUnlock()
	slices.SortFunc(list, func(a, b Lease) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// Len is the count of leases.
func (l *Lessor) Len() int {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return len(l.leases)
}

func sortedKeys(e *entry) [][]byte {
	keys := make([][]byte, 0, len(e.keys))
	for _, key := range slices.Sorted(maps.Keys(e.keys)) {
		keys = append(keys, []byte(key))
	}
	return keys
}
