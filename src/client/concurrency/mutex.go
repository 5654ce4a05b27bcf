package concurrency

import (
	"context"
	"errors"
	"sync"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/client"
)

var (
	// ErrLocked is returned by TryLock when another session holds the lock.
	ErrLocked = errors.New("mutex: Locked by another session")
	// ErrSessionExpired is returned when the lease of the session ended before the lock was obtained.
	ErrSessionExpired = errors.New("mutex: session is expired")
	// ErrLockReleased is returned by Unlock if the lock is not held.
	ErrLockReleased = errors.New("mutex: lock has already been released")
)

// Mutex is a lock that one session holds at a time. The holding session can lock it again without waiting, so goroutines that
// must exclude each other need separate sessions. A Mutex is not safe for concurrent use.
//
// The lock is lost when the session's lease expires; see Fencing in the package comment.
type Mutex struct {
	s   *Session
	pfx string

	key      string // empty = not locked
	revision int64  // create revision of key
	header   *pb.ResponseHeader
}

// NewMutex returns the lock identified by the prefix.
func NewMutex(s *Session, pfx string) *Mutex { return &Mutex{s: s, pfx: pfx} }

// Lock waits for the lock. If the context is done first, it leaves the wait queue. The exception is a lost response to the
// request that joins the queue: the key then remains until the next Lock and Unlock, or until the session ends.
func (m *Mutex) Lock(ctx context.Context) error {
	first, _, err := m.enqueue(ctx)
	if err != nil || first {
		return err
	}
	header, err := waitForTurn(ctx, m.s, m.pfx, m.key, m.revision)
	if err != nil {
		ctx, cancel := m.s.cleanupContext()
		defer cancel()
		_ = m.Unlock(ctx) // on failure, the key is deleted with the lease
		m.key, m.revision = "", 0
		return err
	}
	m.header = header
	return nil
}

// TryLock takes the lock, or returns ErrLocked if another session holds it.
func (m *Mutex) TryLock(ctx context.Context) error {
	first, created, err := m.enqueue(ctx)
	if err != nil || first {
		return err
	}
	if created { // otherwise another caller in this session is waiting with the key
		if err := m.Unlock(ctx); err != nil {
			return err
		}
	}
	m.key, m.revision = "", 0
	return ErrLocked
}

// enqueue creates the session's key in the wait queue, or finds the existing one, and reports whether it is first.
func (m *Mutex) enqueue(ctx context.Context) (first, created bool, err error) {
	key := keyOf(m.pfx, m.s)
	holder := client.OpGet(keyPrefix(m.pfx), client.WithFirstCreate()...)
	resp, err := m.s.client.Txn(ctx).
		If(client.Compare(client.CreateRevision(key), "=", 0)).
		Then(client.OpPut(key, "", client.WithLease(m.s.Lease())), holder).
		Else(client.OpGet(key), holder).
		Commit()
	if err != nil {
		return false, false, err
	}
	m.key, m.revision = key, resp.Header.Revision
	if !resp.Succeeded {
		m.revision = resp.Responses[0].GetResponseRange().Kvs[0].CreateRevision
	}
	if resp.Responses[1].GetResponseRange().Kvs[0].CreateRevision != m.revision {
		return false, resp.Succeeded, nil
	}
	m.header = resp.Header
	return true, resp.Succeeded, nil
}

// Unlock releases the lock.
func (m *Mutex) Unlock(ctx context.Context) error {
	if m.key == "" {
		return ErrLockReleased
	}
	if _, err := m.s.client.Txn(ctx).If(m.IsOwner()).Then(client.OpDelete(m.key)).Commit(); err != nil {
		return err
	}
	m.key, m.revision = "", 0
	return nil
}

// IsOwner returns a transaction condition that is true only while m holds the lock.
func (m *Mutex) IsOwner() client.Cmp {
	if m.key == "" {
		return client.Compare(client.CreateRevision(keyOf(m.pfx, m.s)), "=", -1)
	}
	return client.Compare(client.CreateRevision(m.key), "=", m.revision)
}

// Key returns the key of the lock, empty while it is not held.
func (m *Mutex) Key() string { return m.key }

// Header returns the header of the response that acquired the lock.
func (m *Mutex) Header() *pb.ResponseHeader { return m.header }

type locker struct{ Mutex }

// NewLocker returns a lock that waits indefinitely and panics on errors.
func NewLocker(s *Session, pfx string) sync.Locker { return &locker{Mutex{s: s, pfx: pfx}} }

// Lock implements sync.Locker.
func (l *locker) Lock() {
	if err := l.Mutex.Lock(l.s.client.Ctx()); err != nil {
		panic(err)
	}
}

// Unlock implements sync.Locker.
func (l *locker) Unlock() {
	if err := l.Mutex.Unlock(l.s.client.Ctx()); err != nil {
		panic(err)
	}
}
