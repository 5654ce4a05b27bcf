package recipe

import (
	"context"
	"fmt"
	"math/rand/v2"

	"quoin.dev/client"
	"quoin.dev/client/concurrency"
	"quoin.dev/client/internal/turn"
)

// RWMutex is a read-write lock that is granted in request order. An RWMutex holds one lock at a time and is not safe for
// concurrent use.
//
// The lock is lost when the session's lease expires; see Fencing in package concurrency.
type RWMutex struct {
	s   *concurrency.Session
	pfx string
	key string // of the lock that is held, or empty
}

// NewRWMutex returns the lock identified by the prefix.
func NewRWMutex(s *concurrency.Session, prefix string) *RWMutex {
	return &RWMutex{s: s, pfx: prefix + "/"}
}

// RLock acquires a read lock, waiting for all earlier writers.
func (rwm *RWMutex) RLock() error { return rwm.lock("read", rwm.pfx+"write") }

// Lock acquires the write lock, waiting for all earlier readers and writers.
func (rwm *RWMutex) Lock() error { return rwm.lock("write", rwm.pfx) }

// RUnlock releases a read lock.
func (rwm *RWMutex) RUnlock() error { return rwm.unlock() }

// Unlock releases the write lock.
func (rwm *RWMutex) Unlock() error { return rwm.unlock() }

// lock creates a key and waits until all older keys under the prefix named by before are deleted.
func (rwm *RWMutex) lock(kind, before string) error {
	c, ctx := rwm.s.Client(), rwm.s.Client().Ctx()
	// The key ends in a decimal number, as in etcd's recipe. etcd uses nanoseconds; a random number avoids collisions.
	key := fmt.Sprintf("%s%s/%d", rwm.pfx, kind, rand.Int64())
	resp, err := c.Txn(ctx).
		If(client.Compare(client.CreateRevision(key), "=", 0)).
		Then(client.OpPut(key, "", client.WithLease(rwm.s.Lease()))).
		Commit()
	if err != nil {
		rwm.cleanup(key) // the key may exist if only the response was lost
		return err
	}
	if !resp.Succeeded {
		return ErrKeyExists
	}
	if err := rwm.wait(before, key, resp.Header.Revision); err != nil {
		rwm.cleanup(key)
		return err
	}
	rwm.key = key
	return nil
}

// cleanup removes key from the wait queue. If that fails, the key is deleted with the lease.
func (rwm *RWMutex) cleanup(key string) {
	ctx, cancel := context.WithTimeout(rwm.s.Client().Ctx(), cleanupTimeout)
	defer cancel()
	_, _ = rwm.s.Client().Delete(ctx, key)
}

func (rwm *RWMutex) wait(before, key string, revision int64) error {
	// Stop waiting when the session ends, since that deletes the key.
	ctx, cancel := context.WithCancel(rwm.s.Client().Ctx())
	defer cancel()
	defer context.AfterFunc(rwm.s.Ctx(), cancel)()
	_, err := turn.Wait(ctx, rwm.s.Client(), before, key, revision)
	if err == turn.ErrLost || err != nil && rwm.s.Ctx().Err() != nil {
		return concurrency.ErrSessionExpired
	}
	return err
}

func (rwm *RWMutex) unlock() error {
	if rwm.key == "" {
		return concurrency.ErrLockReleased
	}
	if _, err := rwm.s.Client().Delete(rwm.s.Client().Ctx(), rwm.key); err != nil {
		return err
	}
	rwm.key = ""
	return nil
}
