package leasing

import (
	"container/list"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
)

const (
	maxKeys  = 10_000
	maxBytes = 64 << 20 // of values

	// acquireCooldown is how long a key is not acquired after it was released or found to have another owner. Each attempt costs
	// a write, and the client that requested the key should get its turn.
	acquireCooldown = 200 * time.Millisecond
)

// cache holds the keys that one session owns. A value is current at the time now if
//
//	now < until          the lease has not expired, so no member has deleted the leasing key,
//	created > 0          this session has not deleted it either: it sets created to 0 first,
//	writes == 0, cached  and this session has no write to the key in flight.
type cache struct {
	mu         sync.Mutex // guards all fields; not held across RPCs
	until      time.Time
	entries    map[string]*entry
	lru        list.List // of *entry, most recently read first
	bytes      int       // total size of the cached values
	generation int64     // counts invalidations of in-flight reads
}

type entry struct {
	key           string
	elem          *list.Element
	created       int64 // revision that created the leasing key; 0 = not owned
	acquiring     bool  // a request to create it is in flight; at most one at a time
	lost          int64 // a leasing key that was created up to this revision is not owned any more
	cooldownUntil time.Time

	writes     int   // number in flight
	generation int64 // cache.generation at the last invalidation

	cached bool
	kv     *mvccpb.KeyValue // nil: there is no such key
	header *pb.ResponseHeader
}

// readAction is how a read is served.
type readAction int

const (
	forward     readAction = iota // read from the cluster
	serveCached                   // return the cached value
	refresh                       // read from the cluster and cache the result
	acquire                       // read from the cluster and try to take ownership; acquired or acquireFailed must follow
)

type plan struct {
	readAction
	kv         *mvccpb.KeyValue
	header     *pb.ResponseHeader
	generation int64    // to pass to refreshed
	evicted    ownedKey // to release along with the acquisition; may be zero
}

// ownedKey is a leasing key of this session.
type ownedKey struct {
	key     string
	created int64
}

func newCache() *cache { return &cache{entries: map[string]*entry{}} }

// extend records until when the lease is valid. The zero time disables the cache.
func (c *cache) extend(until time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.until = until
}

// alive checks the lease against both the monotonic clock and the wall clock.
func (c *cache) alive(now time.Time) bool {
	return now.Before(c.until) && now.Round(0).Before(c.until.Round(0))
}

// plan decides how to serve a read. It reads the clock under the lock, so a cached value is current at that instant.
func (c *cache) plan(key string, clock func() time.Time) plan {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := clock()
	if !c.alive(now) {
		return plan{readAction: forward}
	}
	e := c.entries[key]
	if e == nil {
		e = &entry{key: key}
		e.elem = c.lru.PushFront(e)
		c.entries[key] = e
		c.invalidateReads(e)
	}
	c.lru.MoveToFront(e.elem)
	switch {
	case e.writes > 0 || e.acquiring || e.created == 0 && now.Before(e.cooldownUntil):
		return plan{readAction: forward}
	case e.cached:
		return plan{readAction: serveCached, kv: e.kv, header: e.header}
	case e.created > 0:
		return plan{readAction: refresh, generation: e.generation}
	}
	e.acquiring = true
	return plan{readAction: acquire, evicted: c.evict()}
}

// evict makes room for a key and returns the leasing key to release, if any.
func (c *cache) evict() (evicted ownedKey) {
	for elem := c.lru.Back(); elem != nil && len(c.entries) > maxKeys && evicted.created == 0; {
		e := elem.Value.(*entry)
		elem = elem.Prev()
		if e.acquiring {
			continue
		}
		evicted = ownedKey{e.key, e.created}
		c.clearValue(e)
		e.created = 0
		c.lru.Remove(e.elem)
		delete(c.entries, e.key)
	}
	return evicted
}

// acquired records that this session created the leasing key, and caches the value read with it.
func (c *cache) acquired(key string, created int64, kv *mvccpb.KeyValue, header *pb.ResponseHeader, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	e.acquiring = false
	if created <= e.lost {
		e.cooldownUntil = now.Add(acquireCooldown)
		return
	}
	e.created = created
	c.invalidateReads(e)
	c.setValue(e, kv, header)
}

// acquireFailed records that an acquisition failed or has an unknown outcome.
func (c *cache) acquireFailed(key string, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	e.acquiring, e.cooldownUntil = false, now.Add(acquireCooldown)
}

// refreshed caches the result of a refresh, unless the entry was invalidated in the meantime.
func (c *cache) refreshed(key string, generation int64, kv *mvccpb.KeyValue, header *pb.ResponseHeader) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[key]; e != nil && e.generation == generation && e.created > 0 {
		c.setValue(e, kv, header)
	}
}

func (c *cache) setValue(e *entry, kv *mvccpb.KeyValue, header *pb.ResponseHeader) {
	c.clearValue(e)
	if kv.GetLease() != 0 {
		return
	}
	e.cached, e.kv, e.header = true, kv, header
	c.bytes += len(kv.GetValue())
	for elem := c.lru.Back(); elem != nil && c.bytes > maxBytes; elem = elem.Prev() {
		c.clearValue(elem.Value.(*entry))
	}
}

func (c *cache) clearValue(e *entry) {
	c.bytes -= len(e.kv.GetValue())
	e.cached, e.kv, e.header = false, nil, nil
}

// invalidateReads prevents in-flight reads of e from being cached.
func (c *cache) invalidateReads(e *entry) {
	c.generation++
	e.generation = c.generation
}

// disown gives up a key if its leasing key was created at or before revision. Call it before deleting the leasing key. It returns
// the leasing key's create revision; 0 = the key was not owned.
func (c *cache) disown(key string, revision int64, now time.Time) (created int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil {
		return 0
	}
	e.lost = max(e.lost, revision)
	if e.created > revision {
		return 0
	}
	created = e.created
	if created > 0 {
		c.drop(e, now)
	}
	return created
}

func (c *cache) drop(e *entry, now time.Time) {
	c.clearValue(e)
	c.invalidateReads(e)
	e.created, e.cooldownUntil = 0, now.Add(acquireCooldown)
}

// write is a write to a key that this session owned when the write started.
type write struct {
	entry   *entry
	created int64
}

// beginWrite records an in-flight write if the key is owned. In that case endWrite must follow.
func (c *cache) beginWrite(key string) write {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil || e.created == 0 {
		return write{}
	}
	e.writes++
	c.clearValue(e)
	c.invalidateReads(e)
	return write{e, e.created}
}

// endWrite records that a write has returned. If its outcome is unknown, for instance after a lost response, the key is given up:
// the member may still apply the write as long as the leasing key exists.
func (c *cache) endWrite(w write, completed bool, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w.entry.writes--
	if !completed && w.entry.created == w.created {
		c.drop(w.entry, now)
	}
}
