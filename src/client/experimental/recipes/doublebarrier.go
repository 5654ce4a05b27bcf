package recipe

import (
	"context"
	"errors"
	"time"

	"quoin.dev/client"
	"quoin.dev/client/concurrency"
)

// ErrTooManyClients is returned by DoubleBarrier.Enter if the barrier is already full.
var ErrTooManyClients = errors.New("too many clients")

// DoubleBarrier lets a number of participants start and finish together. Each calls Enter, does its work and calls Leave. A
// participant whose session ends no longer counts.
//
// Each participant has a key under "waiters". The last to enter then writes the key "ready". A DoubleBarrier represents one
// participant and is not safe for concurrent use.
type DoubleBarrier struct {
	s     *concurrency.Session
	key   string
	count int

	own           *EphemeralKV // key under "waiters"; nil outside the barrier
	readyRevision int64        // when "ready" was written; all participants of this round had entered by then
}

// NewDoubleBarrier returns the barrier identified by the key, for count participants.
func NewDoubleBarrier(s *concurrency.Session, key string, count int) *DoubleBarrier {
	return &DoubleBarrier{s: s, key: key, count: count}
}

func (b *DoubleBarrier) waiters() string { return b.key + "/waiters/" }
func (b *DoubleBarrier) ready() string   { return b.key + "/ready" }

// Enter waits until count participants have called it. It returns ErrTooManyClients if the barrier is already full, and
// concurrency.ErrSessionExpired if the session ends.
func (b *DoubleBarrier) Enter() error {
	ctx, cancel := b.context()
	defer cancel()
	err := b.enter(ctx)
	if err == nil {
		err = b.awaitReady(ctx)
	}
	if err != nil {
		b.cleanup()
		return b.sessionError(err)
	}
	return nil
}

// enter adds this participant's key, unless the barrier is full.
func (b *DoubleBarrier) enter(ctx context.Context) error {
	c := b.s.Client()
	for {
		others, err := c.Get(ctx, b.waiters(), client.WithPrefix(), client.WithCountOnly())
		if err != nil {
			return err
		}
		if others.Count >= int64(b.count) {
			return ErrTooManyClients
		}
		key := timeKey(b.waiters())
		ops := []client.Op{client.OpPut(key, "", client.WithLease(b.s.Lease()))}
		// Count again, since the comparison detects new waiters but not deleted ones. A comparison per waiter would limit the
		// size of a barrier to --max-txn-ops.
		ops = append(ops, client.OpGet(b.waiters(), client.WithPrefix(), client.WithCountOnly()))
		b.own = &EphemeralKV{RemoteKV{c: c, key: key}} // set first, in case only the response is lost
		r, err := c.Txn(ctx).
			If(client.Compare(client.CreateRevision(b.waiters()).WithPrefix(), "<", others.Header.Revision+1)).
			Then(ops...).
			Commit()
		if err != nil {
			return err
		}
		if r.Succeeded { // otherwise another participant has entered since the count
			b.own.revision = r.Header.Revision
			if r.Responses[1].GetResponseRange().GetCount() < int64(b.count) {
				return nil
			}
			return b.writeReady(ctx)
		}
		b.own = nil
	}
}

// writeReady writes the key "ready", unless this participant's key is gone or another participant has written "ready" since this
// one entered. A delayed write therefore cannot start the next round.
func (b *DoubleBarrier) writeReady(ctx context.Context) error {
	_, err := b.s.Client().Txn(ctx).
		If(client.Compare(client.CreateRevision(b.own.key), "=", b.own.revision),
			client.Compare(client.ModRevision(b.ready()), "<", b.own.revision)).
		Then(client.OpPut(b.ready(), "")).
		Commit()
	return err
}

// awaitReady waits for the key "ready". It may be left over from the previous round, so it must not be older than this
// participant's key.
func (b *DoubleBarrier) awaitReady(ctx context.Context) error {
	c := b.s.Client()
	return waitUntil(ctx, c, func() (bool, int64, error) {
		r, err := c.Get(ctx, b.ready())
		if err != nil {
			return false, 0, err
		}
		if len(r.Kvs) == 0 || r.Kvs[0].ModRevision < b.own.revision {
			return false, r.Header.Revision, nil
		}
		b.readyRevision = r.Kvs[0].ModRevision
		// A program that was suspended for longer than its lease does not count, whether or not it has noticed.
		own, err := c.Get(ctx, b.own.key)
		if err == nil && len(own.Kvs) == 0 {
			err = concurrency.ErrSessionExpired
		}
		return true, 0, err
	}, b.ready(), client.WithFilterDelete())
}

// Leave waits until every participant has called it or lost its session. It does nothing before Enter.
func (b *DoubleBarrier) Leave() error {
	if b.own == nil {
		return nil
	}
	ctx, cancel := b.context()
	defer cancel()
	c := b.s.Client()
	// The last participant also deletes "ready". It is last if no waiter key has a different create revision.
	_, err := c.Txn(ctx).
		If(client.Compare(client.CreateRevision(b.waiters()).WithPrefix(), "=", b.own.revision)).
		Then(client.OpDelete(b.own.key), client.OpDelete(b.ready())).
		Else(client.OpDelete(b.own.key)).
		Commit()
	if err != nil {
		return b.sessionError(err)
	}
	err = waitUntil(ctx, c, func() (bool, int64, error) {
		// Participants that enter from now on belong to the next round.
		r, err := c.Get(ctx, b.waiters(), client.WithPrefix(), client.WithMaxCreateRev(b.readyRevision))
		if err != nil {
			return false, 0, err
		}
		return len(r.Kvs) == 0, r.Header.Revision, nil
	}, b.waiters(), client.WithPrefix(), client.WithFilterPut())
	if err != nil {
		return b.sessionError(err)
	}
	b.own = nil
	return nil
}

// context returns a context that is canceled when the session ends. That deletes this participant's key, so waiting is pointless.
func (b *DoubleBarrier) context() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(b.s.Client().Ctx())
	stop := context.AfterFunc(b.s.Ctx(), cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// sessionError returns ErrSessionExpired if the session has ended while the client is open, and err otherwise.
func (b *DoubleBarrier) sessionError(err error) error {
	if b.s.Ctx().Err() != nil && b.s.Client().Ctx().Err() == nil {
		return concurrency.ErrSessionExpired
	}
	return err
}

// cleanupTimeout bounds how long cleanup delays the return of an error.
const cleanupTimeout = 5 * time.Second

// cleanup deletes this participant's key after a failure. If that fails too, the key is deleted with the lease.
func (b *DoubleBarrier) cleanup() {
	if b.own == nil {
		return
	}
	ctx, cancel := context.WithTimeout(b.s.Client().Ctx(), cleanupTimeout)
	defer cancel()
	_, _ = b.s.Client().Delete(ctx, b.own.key)
	b.own = nil
}
