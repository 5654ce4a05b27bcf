package interop

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	etcdconcurrency "go.etcd.io/etcd/client/v3/concurrency"
	etcdrecipe "go.etcd.io/etcd/client/v3/experimental/recipes"

	"quoin.dev/client"
	"quoin.dev/client/concurrency"
	recipe "quoin.dev/client/experimental/recipes"
	"quoin.dev/quoin/e2e/interop/lab"
)

// party is one session of etcd's client or of quoin's. Its locks and its election use the keys below NAME/mutex, NAME/rw and NAME/election.
type party struct {
	mutex interface {
		Lock(context.Context) error
		TryLock(context.Context) error
		Unlock(context.Context) error
	}
	rw interface {
		Lock() error
		Unlock() error
		RLock() error
		RUnlock() error
	}
	election interface {
		Campaign(context.Context, string) error
		Proclaim(context.Context, string) error
		Resign(context.Context) error
	}
	leader     func(context.Context) (string, error)
	get        func(ctx context.Context, key string) (string, error) // returns "" for a missing key
	put        func(ctx context.Context, key, value string) error
	putIfOwner func(ctx context.Context, key, value string) (bool, error)
	crash      func() // stops the keepalives without revoking the lease
}

// newParty connects the given kind of client to one member.
func newParty(t *testing.T, kind lab.Kind, m *lab.Member, name string, ttl int) *party {
	t.Helper()
	ctx := lab.Context(t)
	if kind == lab.Quoin {
		return newQuoinParty(must[*concurrency.Session](t)(concurrency.NewSession(newQuoinClient(ctx, t, m.As, m), concurrency.WithTTL(ttl))), name)
	}
	c := lab.Client(t, m)
	context.AfterFunc(ctx, func() { c.Close() }) // bounds the calls of RWMutex, which take no context
	return newEtcdParty(must[*etcdconcurrency.Session](t)(etcdconcurrency.NewSession(c, etcdconcurrency.WithTTL(ttl))), name)
}

func newQuoinParty(s *concurrency.Session, name string) *party {
	c, mutex, election := s.Client(), concurrency.NewMutex(s, name+"/mutex"), concurrency.NewElection(s, name+"/election")
	value := func(r *client.GetResponse, err error) (string, error) {
		if err != nil || len(r.Kvs) == 0 {
			return "", err
		}
		return string(r.Kvs[0].Value), nil
	}
	return &party{
		mutex: mutex, rw: recipe.NewRWMutex(s, name+"/rw"), election: election,
		leader: func(ctx context.Context) (string, error) { return value(election.Leader(ctx)) },
		get:    func(ctx context.Context, key string) (string, error) { return value(c.Get(ctx, key)) },
		put:    func(ctx context.Context, key, value string) error { _, err := c.Put(ctx, key, value); return err },
		putIfOwner: func(ctx context.Context, key, value string) (bool, error) {
			r, err := c.Txn(ctx).If(mutex.IsOwner()).Then(client.OpPut(key, value)).Commit()
			return err == nil && r.Succeeded, err
		},
		crash: func() { s.Orphan(); c.Close() },
	}
}

func newEtcdParty(s *etcdconcurrency.Session, name string) *party {
	c, mutex, election := s.Client(), etcdconcurrency.NewMutex(s, name+"/mutex"), etcdconcurrency.NewElection(s, name+"/election")
	value := func(r *clientv3.GetResponse, err error) (string, error) {
		if err != nil || len(r.Kvs) == 0 {
			return "", err
		}
		return string(r.Kvs[0].Value), nil
	}
	return &party{
		mutex: mutex, rw: etcdrecipe.NewRWMutex(s, name+"/rw"), election: election,
		leader: func(ctx context.Context) (string, error) { return value(election.Leader(ctx)) },
		get:    func(ctx context.Context, key string) (string, error) { return value(c.Get(ctx, key)) },
		put:    func(ctx context.Context, key, value string) error { _, err := c.Put(ctx, key, value); return err },
		putIfOwner: func(ctx context.Context, key, value string) (bool, error) {
			r, err := c.Txn(ctx).If(mutex.IsOwner()).Then(clientv3.OpPut(key, value)).Commit()
			return err == nil && r.Succeeded, err
		},
		crash: s.Orphan,
	}
}

// increment adds one to a counter and returns the new value. The party must hold its mutex.
func (p *party) increment(ctx context.Context, key string) (int, error) {
	value, err := p.get(ctx, key)
	if err != nil {
		return 0, err
	}
	n, _ := strconv.Atoi(value) // a missing key counts as 0
	owner, err := p.putIfOwner(ctx, key, strconv.Itoa(n+1))
	if err == nil && !owner {
		err = errors.New("IsOwner is false for the lock holder")
	}
	return n + 1, err
}

// writePair writes a unique value to two keys, in separate requests under the write lock.
func (p *party) writePair(ctx context.Context, name string) error {
	if err := p.rw.Lock(); err != nil {
		return err
	}
	value := rand.Text()
	return errors.Join(p.put(ctx, name+".a", value), p.put(ctx, name+".b", value), p.rw.Unlock())
}

var errTornRead = errors.New("a reader saw a partial write")

// readPair reads the keys of writePair, in separate requests under the read lock. It returns errTornRead if they differ.
func (p *party) readPair(ctx context.Context, name string) error {
	if err := p.rw.RLock(); err != nil {
		return err
	}
	a, errA := p.get(ctx, name+".a")
	b, errB := p.get(ctx, name+".b")
	if errA == nil && errB == nil && a != b {
		return fmt.Errorf("%w: %q and %q", errTornRead, a, b)
	}
	return errors.Join(errA, errB, p.rw.RUnlock())
}

func (p *party) expectLeader(t *testing.T, want string) {
	t.Helper()
	if got, err := p.leader(deadline(t)); err != nil || got != want {
		t.Errorf("Leader = %q, %v, want %q", got, err, want)
	}
}
