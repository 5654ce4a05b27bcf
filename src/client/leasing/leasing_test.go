package leasing

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/client"
	"quoin.dev/client/concurrency"
	"quoin.dev/client/internal/standin"
)

// cluster is a member with a client that counts its requests for keys.
type cluster struct {
	*client.Client
	member   *standin.Member
	requests atomic.Int64
}

func start(t *testing.T) *cluster {
	t.Helper()
	member, err := standin.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(member.Stop)
	c := &cluster{member: member}
	count := func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if strings.Contains(method, "KV") {
			c.requests.Add(1)
		}
		return call(ctx, method, req, reply, cc, opts...)
	}
	if c.Client, err = client.New(client.Config{
		Endpoints: []string{member.Address}, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(count)},
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Client.Close() })
	return c
}

// clock is one that is set by hand.
type clock struct{ ahead atomic.Int64 }

func (c *clock) now() time.Time { return time.Now().Add(time.Duration(c.ahead.Load())) }

func (c *clock) advance(d time.Duration) { c.ahead.Add(int64(d)) }

func open(t *testing.T, c *client.Client, now func() time.Time) (client.KV, *leasing) {
	t.Helper()
	l, err := newLeasing(c, "L/", now)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.close)
	return client.NewKVFromKVClient(l, nil), l
}

func get(t *testing.T, kv client.KV, key string) string {
	t.Helper()
	r, err := kv.Get(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Kvs) == 0 {
		return "none"
	}
	return string(r.Kvs[0].Value)
}

func put(t *testing.T, kv client.KV, key, value string) {
	t.Helper()
	if _, err := kv.Put(t.Context(), key, value); err != nil {
		t.Fatal(err)
	}
}

func TestAnswersFromMemory(t *testing.T) {
	c := start(t)
	kv, _ := open(t, c.Client, time.Now)
	put(t, kv, "k", "v")
	get(t, kv, "k")
	get(t, kv, "missing")
	before := c.requests.Load()
	for range 10 {
		r, err := kv.Get(t.Context(), "k")
		if err != nil || string(r.Kvs[0].Value) != "v" || r.Count != 1 || r.Kvs[0].ModRevision != 2 || r.Header.Revision < 3 {
			t.Fatalf("%v, %v", r, err)
		}
		r.Kvs[0].Value[0] = 'x' // belongs to the caller
		if r, err := kv.Get(t.Context(), "k", client.WithKeysOnly()); err != nil || len(r.Kvs) != 1 || len(r.Kvs[0].Value) > 0 {
			t.Errorf("keys only: %v, %v", r, err)
		}
		if r, err := kv.Get(t.Context(), "k", client.WithCountOnly()); err != nil || len(r.Kvs) > 0 || r.Count != 1 {
			t.Errorf("count only: %v, %v", r, err)
		}
		if got := get(t, kv, "missing"); got != "none" {
			t.Errorf("missing is %s", got)
		}
	}
	if n := c.requests.Load() - before; n != 0 {
		t.Errorf("%d requests for what is known", n)
	}
	put(t, kv, "k", "w") // the own key stays owned
	if got := get(t, kv, "k"); got != "w" {
		t.Errorf("read %s after the own write", got)
	}
	before = c.requests.Load()
	if get(t, kv, "k"); c.requests.Load() != before {
		t.Error("the key is not kept after the own write")
	}
}

// silent never tells of an event, as to a process that is stopped.
type silent struct{ client.Watcher }

func (silent) Watch(ctx context.Context, _ string, _ ...client.OpOption) client.WatchChan {
	out := make(chan client.WatchResponse)
	context.AfterFunc(ctx, func() { close(out) })
	return out
}

// TestPausedHolder is etcd#19091: the holder is stopped until his lease has ended, somebody else writes, and he goes on before he has heard
// of anything.
func TestPausedHolder(t *testing.T) {
	c := start(t)
	var now clock
	holder := client.NewCtxClient(t.Context())
	holder.KV, holder.Lease, holder.Watcher = c.KV, c.Lease, silent{}
	kv, l := open(t, holder, now.now)
	put(t, kv, "k", "old")
	get(t, kv, "k")
	before := c.requests.Load()
	if now.advance(50 * time.Second); get(t, kv, "k") != "old" || c.requests.Load() != before {
		t.Error("it was not answered from memory while the lease lived")
	}
	now.advance(10 * time.Second)
	c.member.Expire(l.session.Load().id)
	writer, _ := open(t, c.Client, time.Now)
	put(t, writer, "k", "new")
	if got := get(t, kv, "k"); got != "new" {
		t.Errorf("read %s after the end of the lease", got)
	}
	put(t, kv, "k", "newer") // he believes that he owns it
	if got := get(t, writer, "k"); got != "newer" {
		t.Errorf("read %s after a write of the former holder", got)
	}
}

// TestSessionIsReplaced: the lease is gone, and after a while keys are kept again.
func TestSessionIsReplaced(t *testing.T) {
	c := start(t)
	kv, l := open(t, c.Client, time.Now)
	put(t, kv, "k", "v")
	get(t, kv, "k")
	first := l.session.Load()
	first.cancel() // as when the lease is not found, or the watch has ended
	for l.session.Load() == first || l.session.Load() == nil {
		get(t, kv, "k")
	}
	get(t, kv, "k")
	before := c.requests.Load()
	if get(t, kv, "k"); c.requests.Load() != before {
		t.Error("nothing is kept in the second session")
	}
	l.close()
	if n := c.member.Leases(); n != 0 {
		t.Errorf("%d leases are left", n)
	}
	put(t, kv, "k", "after the end")
	if got := get(t, kv, "k"); got != "after the end" {
		t.Errorf("read %s", got)
	}
}

// TestConcurrentRequests is etcd#22129, and holds every read to what was known before it: several clients of the protocol read and write a few
// keys at the same time.
func TestConcurrentRequests(t *testing.T) {
	c := start(t)
	type register struct {
		writing sync.Mutex
		last    int64        // written
		floor   atomic.Int64 // the highest value that somebody knows of
	}
	keys := make([]register, 3)
	know := func(r *register, v int64) {
		for old := r.floor.Load(); v > old && !r.floor.CompareAndSwap(old, v); old = r.floor.Load() {
		}
	}
	var all sync.WaitGroup
	for seed := range uint64(6) {
		if seed%2 == 0 {
			continue
		}
		kv, _ := open(t, c.Client, time.Now)
		for worker := range uint64(4) {
			all.Go(func() {
				rnd := rand.New(rand.NewPCG(seed, worker))
				for range 300 {
					i := rnd.IntN(len(keys))
					r, key := &keys[i], fmt.Sprint("k", i)
					if rnd.IntN(60) == 0 {
						r.writing.Lock()
						r.last++
						_, err := kv.Put(t.Context(), key, strconv.FormatInt(r.last, 10))
						know(r, r.last)
						r.writing.Unlock()
						if err != nil {
							t.Error(err)
							return
						}
						continue
					}
					floor := r.floor.Load()
					resp, err := kv.Get(t.Context(), key)
					if err != nil {
						t.Error(err)
						return
					}
					var got int64
					if len(resp.Kvs) > 0 {
						got, _ = strconv.ParseInt(string(resp.Kvs[0].Value), 10, 64)
					}
					if got < floor {
						t.Errorf("%s is %d after %d", key, got, floor)
						return
					}
					know(r, got)
				}
			})
		}
	}
	all.Wait()
}

// noted tells when the end of a leasing key is waited for.
type noted struct {
	client.Watcher
	waiting chan string
}

func (n noted) Watch(ctx context.Context, key string, opts ...client.OpOption) client.WatchChan {
	if key != "L/" {
		n.waiting <- key
	}
	return n.Watcher.Watch(ctx, key, opts...)
}

// TestDeadOwner: a write waits for an owner until his lease ends, not at all when there is no lease, and never beyond its context.
func TestDeadOwner(t *testing.T) {
	c := start(t)
	waiting := make(chan string, 2)
	writer := client.NewCtxClient(t.Context())
	writer.KV, writer.Lease, writer.Watcher = c.KV, c.Lease, noted{c.Watcher, waiting}
	kv, _ := open(t, writer, time.Now)
	if _, err := c.Put(t.Context(), "L/without", ""); err != nil {
		t.Fatal(err)
	}
	put(t, kv, "without", "v")

	lease, err := c.Grant(t.Context(), 60)
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"L/k", "L/l"} { // the owner was asked already
		if _, err := c.Put(t.Context(), key, revoked, client.WithLease(lease.ID)); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-waiting
		cancel()
	}()
	if _, err := kv.Put(ctx, "k", "v"); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), fmt.Sprintf("lease %x", lease.ID)) {
		t.Errorf("canceled: %v", err)
	}

	done := make(chan error)
	go func() {
		_, err := kv.Put(t.Context(), "l", "v")
		done <- err
	}()
	<-waiting
	c.member.Expire(int64(lease.ID))
	if err := <-done; err != nil || get(t, c, "l") != "v" {
		t.Errorf("after the end of the lease: %v", err)
	}
}

// TestOthersAreLeftAlone: after the loss of a leasing key, the next owner is asked to give his up. That is not for the former one to do.
func TestOthersAreLeftAlone(t *testing.T) {
	c := start(t)
	kv, l := open(t, c.Client, time.Now)
	get(t, kv, "k")
	get(t, kv, "last")
	lease, err := c.Grant(t.Context(), 60)
	if err != nil {
		t.Fatal(err)
	}
	given := c.Watch(t.Context(), "L/last")
	for _, op := range []client.Op{
		client.OpDelete("L/k"), client.OpPut("L/k", "", client.WithLease(lease.ID)), client.OpPut("L/k", revoked, client.WithLease(lease.ID)),
		client.OpPut("L/last", revoked),
	} {
		if _, err := c.Do(t.Context(), op); err != nil {
			t.Fatal(err)
		}
	}
	for deleted := false; !deleted; {
		for _, e := range (<-given).Events {
			deleted = deleted || e.Type == client.EventTypeDelete
		}
	}
	l.close() // which waits for all deletions
	if get(t, c, "L/k") != revoked {
		t.Error("the leasing key of another owner was deleted")
	}
}

// renewals have headers of a cluster's choice.
type renewals struct {
	client.Lease
	header *pb.ResponseHeader
}

func (r renewals) KeepAliveOnce(_ context.Context, id client.LeaseID) (*client.LeaseKeepAliveResponse, error) {
	return &client.LeaseKeepAliveResponse{ResponseHeader: r.header, ID: id, TTL: 60}, nil
}

// TestRestoredCluster is etcd#16028: a cluster that comes back from a backup may have the lease, and not what was written since.
func TestRestoredCluster(t *testing.T) {
	c := start(t)
	for name, after := range map[string]*pb.ResponseHeader{
		"same":          {ClusterId: 7, RaftTerm: 5},
		"another":       {ClusterId: 8, RaftTerm: 5},
		"an early term": {ClusterId: 7, RaftTerm: 2},
	} {
		l := &leasing{clock: time.Now, lease: renewals{header: &pb.ResponseHeader{ClusterId: 7, RaftTerm: 4}}}
		inner, err := concurrency.NewSession(c.Client)
		if err != nil {
			t.Fatal(err)
		}
		s := &session{Session: inner, cache: newCache(), ctx: t.Context()}
		if l.renew(s) == 0 {
			t.Fatal("the first renewal failed")
		}
		l.lease = renewals{header: after}
		if lives := l.renew(s) > 0; lives != (name == "same") {
			t.Errorf("%s: the session lives on: %v", name, lives)
		}
	}
}

func TestEmptyPrefix(t *testing.T) {
	if _, _, err := NewKV(start(t).Client, ""); err == nil {
		t.Error("the leasing keys would be the keys themselves")
	}
}

// compacted cancels watches that start before revision. Other watches see a deletion after a second.
type compacted struct {
	client.Watcher
	revision int64
}

func (c compacted) Watch(_ context.Context, key string, opts ...client.OpOption) client.WatchChan {
	out := make(chan client.WatchResponse, 1)
	defer close(out)
	if client.OpGet(key, opts...).Rev() < c.revision {
		out <- client.WatchResponse{Canceled: true, CompactRevision: c.revision}
		return out
	}
	<-time.After(time.Second)
	out <- client.WatchResponse{Events: []*client.Event{{Type: client.EventTypeDelete}}}
	return out
}

func TestWaitForOwnerAfterCompaction(t *testing.T) {
	owners := &pb.RangeResponse{Kvs: []*mvccpb.KeyValue{{Key: []byte("L/k"), Value: []byte(revoked), ModRevision: 2, Lease: 1}}}
	failed := &pb.TxnResponse{
		Header:    &pb.ResponseHeader{Revision: 10},
		Responses: []*pb.ResponseOp{{Response: &pb.ResponseOp_ResponseRange{ResponseRange: owners}}},
	}
	for revision, want := range map[int64]time.Duration{
		10: time.Second, // compacted before the write failed: wait for the deletion, do not spin
		12: 0,           // compacted since: the deletion may be lost, so retry at once
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &leasing{prefix: "L/", watcher: compacted{revision: revision}}
			began := time.Now()
			if err := l.revokeOwners(t.Context(), nil, nil, failed); err != nil || time.Since(began) != want {
				t.Errorf("compacted at %d: got %v after %v, want nil after %v", revision, err, time.Since(began), want)
			}
		})
	}
}
