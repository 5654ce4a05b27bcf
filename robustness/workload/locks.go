package workload

import (
	"fmt"
	"strconv"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/v3lockpb"
)

// Locks is a workload in which clients compete for locks. The holder of a lock makes writes that are conditional on still holding it.
//
// The name of a lock identifies its implementation. Locks under locks/served/ use the Lock service, which creates one key per lease. Locks
// under locks/plain/ are a single key that a transaction creates. The create revision of the lock's key is the holder's fencing token. Each
// write to locks/data/ compares the token and appends it to the value, as in "c3-000017 fence=42".
type Locks struct {
	// Clients is the number of clients (default 6). Names is the number of locks of each implementation (default 1). Rate is the calls per
	// second of each client (default 20).
	Clients, Names int
	Rate           float64
}

// Name returns "locks".
func (Locks) Name() string { return "locks" }

const (
	serviceLocks = "locks/served/"
	plainLocks   = "locks/plain/"
	lockData     = "locks/data/"
	// maxWrites is the maximum number of writes that a holder makes.
	maxWrites = 6
	// lockAttempts is how often a client tries to acquire a plain lock before it picks another lock.
	lockAttempts = 20
	// lockTimeout is the longest that a client waits for the Lock service.
	lockTimeout = 8 * time.Second
)

func (k Locks) clientFuncs() []clientFunc {
	return paced(or(k.Clients, 6), or(k.Rate, 20), func(c *client, _ int) {
		l := &locker{client: c}
		for c.next() {
			name := strconv.Itoa(c.random.IntN(or(k.Names, 1)))
			if c.chance(2) {
				l.cycle(serviceLocks+name, l.acquireService)
			} else {
				l.cycle(plainLocks+name, l.acquirePlain)
			}
		}
	})
}

// locker is one client, with the lease of the lock that it holds or is acquiring.
type locker struct {
	*client
	lease int64
}

// lock is a held lock. Its key exists, and fence is the key's create revision.
type lock struct {
	name, key string
	fence     int64
}

// cycle acquires a lock, writes, and releases it. The lease TTL is short, so that a partitioned holder loses its lock.
func (l *locker) cycle(name string, acquire func(name string) (lock, bool)) {
	l.lease = l.client.lease()
	if _, err := l.grant(l.lease, 2+l.random.Int64N(3)); err != nil {
		return
	}
	if held, ok := acquire(name); ok {
		l.write(held)
		if l.next() {
			l.release(held)
		}
	}
	if l.next() {
		_, _ = l.revoke(l.lease)
	}
}

// acquireService acquires a lock through the Lock service, and reads the fencing token from its key.
func (l *locker) acquireService(name string) (lock, bool) {
	if !l.next() {
		return lock{}, false
	}
	r, err := l.waitFor(name)
	if err != nil || !l.next() {
		return lock{}, false
	}
	resp, err := l.read(&pb.RangeRequest{Key: r.Key})
	if err != nil || len(resp.Kvs) != 1 {
		return lock{}, false
	}
	return lock{name, string(r.Key), resp.Kvs[0].CreateRevision}, true
}

func (l *locker) waitFor(name string) (*v3lockpb.LockResponse, error) {
	saved := l.timeout
	defer func() { l.timeout = saved }()
	l.timeout = l.between(lockTimeout/8, lockTimeout)
	return call(l.client, (*client).locks, v3lockpb.LockClient.Lock, &v3lockpb.LockRequest{Name: []byte(name), Lease: l.lease})
}

// acquirePlain tries to create the key of a lock, at most lockAttempts times.
func (l *locker) acquirePlain(name string) (lock, bool) {
	key := name + "/holder"
	for range lockAttempts {
		if !l.next() {
			return lock{}, false
		}
		put := putRequest(key, l.value())
		put.Lease = l.lease
		resp, err := l.txn(guarded(key, compareCreateRevision(key, 0), putOp(put)))
		if err != nil {
			return lock{}, false // the lock may be held; it is released with the lease
		}
		if resp.Succeeded {
			return lock{name, key, resp.Header.GetRevision()}, true
		}
	}
	return lock{}, false
}

// write makes fenced writes as the holder of a lock. It stops early if it learns that it has lost the lock.
func (l *locker) write(held lock) {
	key := lockData + held.name[len("locks/"):]
	for range 1 + l.random.IntN(maxWrites) {
		if !l.next() {
			return
		}
		if l.chance(4) {
			if resp, err := l.renew(l.lease); err == nil && resp.TTL <= 0 {
				return
			}
			continue
		}
		put := putRequest(key, fmt.Sprintf("%s fence=%d", l.value(), held.fence))
		put.PrevKv = true
		resp, err := l.txn(guarded(held.key, compareCreateRevision(held.key, held.fence), putOp(put)))
		if err == nil && !resp.Succeeded {
			return
		}
	}
}

// release releases a lock.
func (l *locker) release(held lock) {
	if held.key == held.name+"/holder" {
		_, _ = l.txn(guarded(held.key, compareCreateRevision(held.key, held.fence), deleteOp(&pb.DeleteRangeRequest{Key: []byte(held.key)})))
		return
	}
	_, _ = call(l.client, (*client).locks, v3lockpb.LockClient.Unlock, &v3lockpb.UnlockRequest{Key: []byte(held.key)})
}
