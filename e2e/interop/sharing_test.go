package interop

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

var clients = []lab.Kind{lab.Etcd, lab.Quoin}

// TestClientsShareLocks has etcd's client and quoin's contend for the same locks and elections through different members. It covers
// every combination of server, holder and waiter.
func TestClientsShareLocks(t *testing.T) {
	t.Parallel()
	for _, server := range slices.Compact([]lab.Kind{lab.Etcd, lab.Subject(t)}) {
		t.Run("at-"+string(server), func(t *testing.T) {
			t.Parallel()
			members := lab.StartCluster(t, server, server, server).Members
			for _, holder := range clients {
				for _, waiter := range clients {
					name := fmt.Sprintf("%s-then-%s", holder, waiter)
					t.Run(name, func(t *testing.T) {
						a, b := newParty(t, holder, members[0], name, sessionTTL), newParty(t, waiter, members[1], name, sessionTTL)
						awaitKeys := func(n int64) { t.Helper(); waitFor(t, members[2], name+"/", n) }
						testSharedMutex(t, a, b, awaitKeys)
						testSharedRWMutex(t, a, b, awaitKeys)
						testSharedElection(t, a, b, awaitKeys)
						testHolderCrash(t, newParty(t, holder, members[0], name, shortTTL), b, awaitKeys)
						a.expectLeader(t, "waiter")
					})
				}
			}
			t.Run("contention", func(t *testing.T) { testContention(t, members) })
			t.Run("election-order", func(t *testing.T) { testElectionOrder(t, members) })
			t.Run("key-layout", func(t *testing.T) { testKeyLayout(t, members) })
		})
	}
}

// waitFor waits until exactly n keys have a prefix.
func waitFor(t *testing.T, m *lab.Member, prefix string, n int64) {
	t.Helper()
	kv := pb.NewKVClient(m.Conn(t))
	request := &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix)), CountOnly: true}
	testkit.WaitFor(t, fmt.Sprintf("%d keys have the prefix %s", n, prefix), func() bool {
		return must[*pb.RangeResponse](t)(kv.Range(deadline(t), request)).Count == n
	})
}

// expectErrorText compares errors by text, because each client has its own error values.
func expectErrorText(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || err.Error() != want {
		t.Errorf("got error %v, want %s", err, want)
	}
}

func testSharedMutex(t *testing.T, a, b *party, awaitKeys func(int64)) {
	ctx := lab.Context(t)
	check(t, a.mutex.Lock(ctx))
	expectErrorText(t, b.mutex.TryLock(ctx), "mutex: Locked by another session")
	waiting := async(func() error { return b.mutex.Lock(ctx) })
	awaitKeys(2)
	expectBlocked(t, waiting)
	check(t, a.mutex.Unlock(ctx))
	check(t, receive(t, waiting))
	expectErrorText(t, a.mutex.TryLock(ctx), "mutex: Locked by another session")
	check(t, b.mutex.Unlock(ctx))
	check(t, a.mutex.TryLock(ctx))
	check(t, a.mutex.Unlock(ctx))
	awaitKeys(0)
}

func testSharedRWMutex(t *testing.T, a, b *party, awaitKeys func(int64)) {
	blocksUntil := func(acquire, release func() error) {
		t.Helper()
		waiting := async(acquire)
		awaitKeys(2)
		expectBlocked(t, waiting)
		check(t, release())
		check(t, receive(t, waiting))
	}
	check(t, a.rw.RLock())
	check(t, b.rw.RLock())
	check(t, b.rw.RUnlock())
	blocksUntil(b.rw.Lock, a.rw.RUnlock)
	blocksUntil(a.rw.RLock, b.rw.Unlock)
	check(t, a.rw.RUnlock())
	check(t, a.rw.Lock())
	blocksUntil(b.rw.Lock, a.rw.Unlock)
	check(t, b.rw.Unlock())
	awaitKeys(0)
}

func testSharedElection(t *testing.T, a, b *party, awaitKeys func(int64)) {
	ctx := lab.Context(t)
	check(t, a.election.Campaign(ctx, "first"))
	b.expectLeader(t, "first")
	second := async(func() error { return b.election.Campaign(ctx, "second") })
	awaitKeys(2)
	check(t, a.election.Proclaim(ctx, "updated"))
	b.expectLeader(t, "updated")
	expectBlocked(t, second)
	check(t, a.election.Resign(ctx))
	check(t, receive(t, second))
	a.expectLeader(t, "second")
	expectErrorText(t, a.election.Proclaim(ctx, "late"), "election: not leader")
	check(t, b.election.Resign(ctx))
	_, err := a.leader(ctx)
	expectErrorText(t, err, "election: no leader")
}

// testHolderCrash checks that the waiter acquires both locks and wins the election when the holder's lease expires.
func testHolderCrash(t *testing.T, holder, waiter *party, awaitKeys func(int64)) {
	ctx := lab.Context(t)
	check(t, holder.mutex.Lock(ctx))
	check(t, holder.rw.Lock())
	check(t, holder.election.Campaign(ctx, "holder"))
	locking := async(func() error { return waiter.mutex.Lock(ctx) })
	reading := async(waiter.rw.RLock)
	campaigning := async(func() error { return waiter.election.Campaign(ctx, "waiter") })
	awaitKeys(6)
	holder.crash()
	check(t, errors.Join(receive(t, locking), receive(t, reading), receive(t, campaigning)))
}

// testContention has four parties increment a counter under a mutex, and write and read a pair of keys under a read-write lock.
func testContention(t *testing.T, members []*lab.Member) {
	const parties, rounds = 4, 20
	ctx := lab.Context(t)
	var results []<-chan error
	for i := range parties {
		p := newParty(t, clients[i%2], members[i%len(members)], "contention", sessionTTL)
		results = append(results, async(func() (err error) {
			for n := 0; n < rounds && err == nil; n++ {
				if err = p.mutex.Lock(ctx); err == nil {
					_, err = p.increment(ctx, "counter")
					err = errors.Join(err, p.mutex.Unlock(ctx))
				}
			}
			return err
		}), async(func() (err error) {
			for n := 0; n < rounds/2 && err == nil; n++ {
				err = errors.Join(p.writePair(ctx, "pair"), p.readPair(ctx, "pair"))
			}
			return err
		}))
	}
	for _, result := range results {
		check(t, receive(t, result))
	}
	r := must[*clientv3.GetResponse](t)(lab.Client(t, members[0]).Get(ctx, "counter"))
	if len(r.Kvs) != 1 || string(r.Kvs[0].Value) != strconv.Itoa(parties*rounds) || r.Kvs[0].Version != parties*rounds {
		t.Errorf("after %d increments the counter is %v", parties*rounds, r.Kvs)
	}
}

// testElectionOrder checks that candidates of both clients win in the order of their campaigns.
func testElectionOrder(t *testing.T, members []*lab.Member) {
	ctx := lab.Context(t)
	var parties []*party
	var campaigns []<-chan error
	for i := range 6 {
		p := newParty(t, clients[i/2%2], members[i%len(members)], "order", sessionTTL)
		parties = append(parties, p)
		campaigns = append(campaigns, async(func() error { return p.election.Campaign(ctx, strconv.Itoa(i)) }))
		waitFor(t, members[0], "order/", int64(i+1))
	}
	for i, p := range parties {
		check(t, receive(t, campaigns[i]))
		p.expectLeader(t, strconv.Itoa(i))
		expectBlocked(t, campaigns[i+1:]...)
		check(t, p.election.Resign(ctx))
	}
}

// testKeyLayout checks that both clients write the same keys, apart from lease IDs and unique suffixes.
func testKeyLayout(t *testing.T, members []*lab.Member) {
	ctx, c, number := lab.Context(t), lab.Client(t, members[2]), regexp.MustCompile(`[0-9]+$`)
	for name, acquire := range map[string]func(*party) error{
		"layout/lock":     func(p *party) error { return p.mutex.Lock(ctx) },
		"layout/rlock":    func(p *party) error { return p.rw.RLock() },
		"layout/wlock":    func(p *party) error { return p.rw.Lock() },
		"layout/campaign": func(p *party) error { return p.election.Campaign(ctx, "value") },
	} {
		var layouts [2]string
		for i, kind := range clients {
			check(t, acquire(newParty(t, kind, members[i], name, sessionTTL)))
			r := must[*clientv3.GetResponse](t)(c.Get(ctx, name, clientv3.WithPrefix()))
			for _, kv := range r.Kvs {
				key := strings.ReplaceAll(string(kv.Key), fmt.Sprintf("%x", kv.Lease), "LEASE")
				layouts[i] += fmt.Sprintf("%s=%q version %d, lease %v\n", number.ReplaceAllString(key, "NUMBER"), kv.Value, kv.Version, kv.Lease != 0)
			}
			must[*clientv3.LeaseRevokeResponse](t)(c.Revoke(ctx, clientv3.LeaseID(r.Kvs[0].Lease)))
		}
		if layouts[0] != layouts[1] {
			t.Errorf("%s: etcd's client writes\n%squoin's\n%s", name, layouts[0], layouts[1])
		}
	}
}
