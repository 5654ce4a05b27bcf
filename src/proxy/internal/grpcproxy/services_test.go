package grpcproxy

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"quoin.dev/api/mvccpb"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"
	"quoin.dev/client"
	"quoin.dev/client/concurrency"

	"quoin.dev/proxy/internal/kit"
)

// variants are the ways in which keys take through a proxy.
var variants = map[string]func(*Options){
	"plain":     nil,
	"namespace": func(o *Options) { o.Namespace = "ns/" },
	"ordering":  func(o *Options) { o.Ordering = true },
	"leasing":   func(o *Options) { o.LeasingPrefix = "leasing/" },
	"all": func(o *Options) {
		o.Namespace, o.LeasingPrefix, o.Ordering = "ns/", "leasing/", true
	},
}

func TestEveryService(t *testing.T) {
	member := kit.StartMember(t, nil)
	address := member.ClientAddrs()[0].String()
	direct := connect(t, address, nil)
	for name, change := range variants {
		t.Run(name, func(t *testing.T) {
			p, _ := start(t, address, change)
			c := connect(t, p.Addr().String(), nil)
			t.Run("keys", func(t *testing.T) { useKeys(t, c) })
			t.Run("watch", func(t *testing.T) { useWatch(t, c) })
			t.Run("lease", func(t *testing.T) { useLease(t, c) })
			t.Run("lock", func(t *testing.T) { useLock(t, c) })
			t.Run("election", func(t *testing.T) { useElection(t, c) })
			t.Run("maintenance", func(t *testing.T) { useMaintenance(t, c, p.Addr().String()) })
			resp, err := direct.Get(testContext(t), "", client.WithPrefix(), client.WithKeysOnly())
			if err != nil {
				t.Fatal(err)
			}
			for _, kv := range resp.Kvs {
				if !strings.HasPrefix(string(kv.Key), p.o.Namespace) {
					t.Errorf("the key %q is not in the namespace", kv.Key)
				}
			}
			if _, err := direct.Delete(testContext(t), "", client.WithPrefix()); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func useKeys(t *testing.T, c *client.Client) {
	ctx := testContext(t)
	for _, key := range []string{"a", "b", "c"} {
		if _, err := c.Put(ctx, key, "1"); err != nil {
			t.Fatal(err)
		}
	}
	if resp, err := c.Put(ctx, "a", "2", client.WithPrevKV()); err != nil || string(resp.PrevKv.Key) != "a" || string(resp.PrevKv.Value) != "1" {
		t.Fatalf("put: %v, %v", resp, err)
	}
	resp, err := c.Get(ctx, "a", client.WithFromKey())
	if err != nil || resp.Count != 3 || string(resp.Kvs[0].Key) != "a" || string(resp.Kvs[0].Value) != "2" {
		t.Fatalf("get: %v, %v", resp, err)
	}
	parts, err := c.GetStream(ctx, "a", client.WithFromKey())
	if err != nil {
		t.Fatal(err)
	}
	streamed := 0
	for {
		part, err := parts.Recv()
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		streamed += len(part.Kvs)
	}
	if streamed != 3 {
		t.Errorf("streamed %d keys", streamed)
	}
	txn, err := c.Txn(ctx).If(client.Compare(client.Value("a"), "=", "2")).Then(client.OpDelete("b"), client.OpGet("a")).Commit()
	if err != nil || !txn.Succeeded || txn.Responses[0].GetResponseDeleteRange().Deleted != 1 || string(txn.Responses[1].GetResponseRange().Kvs[0].Key) != "a" {
		t.Fatalf("txn: %v, %v", txn, err)
	}
	if resp, err := c.Delete(ctx, "a", client.WithFromKey()); err != nil || resp.Deleted != 2 {
		t.Fatalf("delete: %v, %v", resp, err)
	}
	if _, err := c.Compact(ctx, resp.Header.Revision); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Get(ctx, "a", client.WithRev(1)); err == nil {
		t.Error("a compacted revision was read")
	}
	if _, err := c.Put(ctx, "", "1"); err == nil {
		t.Error("an empty key was put")
	}
}

func useWatch(t *testing.T, c *client.Client) {
	ctx := testContext(t)
	first, err := c.Put(ctx, "watched/1", "a")
	if err != nil {
		t.Fatal(err)
	}
	events := c.Watch(ctx, "watched/", client.WithPrefix(), client.WithRev(first.Header.Revision), client.WithPrevKV())
	if _, err := c.Delete(ctx, "watched/1"); err != nil {
		t.Fatal(err)
	}
	var got []string
	for len(got) < 2 {
		resp := <-events
		if resp.Err() != nil {
			t.Fatal(resp.Err())
		}
		for _, e := range resp.Events {
			text := e.Type.String() + " " + string(e.Kv.Key)
			if e.PrevKv != nil {
				text += " was " + string(e.PrevKv.Key) + "=" + string(e.PrevKv.Value)
			}
			got = append(got, text)
		}
	}
	if want := []string{mvccpb.Event_PUT.String() + " watched/1", mvccpb.Event_DELETE.String() + " watched/1 was watched/1=a"}; !slices.Equal(got, want) {
		t.Errorf("watched %q, want %q", got, want)
	}
	all := c.Watch(ctx, "", client.WithPrefix(), client.WithRev(first.Header.Revision))
	if resp := <-all; resp.Err() != nil || len(resp.Events) == 0 || string(resp.Events[0].Kv.Key) != "watched/1" {
		t.Errorf("watched all keys: %v, %v", resp.Events, resp.Err())
	}
}

func useLease(t *testing.T, c *client.Client) {
	ctx := testContext(t)
	lease, err := c.Grant(ctx, 60)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Put(ctx, "leased", "1", client.WithLease(lease.ID)); err != nil {
		t.Fatal(err)
	}
	if resp, err := c.KeepAliveOnce(ctx, lease.ID); err != nil || resp.TTL != 60 {
		t.Fatalf("renewal: %v, %v", resp, err)
	}
	if resp, err := c.TimeToLive(ctx, lease.ID, client.WithAttachedKeys()); err != nil || len(resp.Keys) != 1 || string(resp.Keys[0]) != "leased" {
		t.Fatalf("time to live: %v, %v", resp, err)
	}
	if resp, err := c.Leases(ctx); err != nil || !slices.ContainsFunc(resp.Leases, func(s client.LeaseStatus) bool { return s.ID == lease.ID }) {
		t.Fatalf("leases: %v, %v", resp, err)
	}
	if _, err := c.Revoke(ctx, lease.ID); err != nil {
		t.Fatal(err)
	}
	if resp, err := c.Get(ctx, "leased"); err != nil || resp.Count != 0 {
		t.Errorf("the key outlived its lease: %v, %v", resp, err)
	}
}

func useLock(t *testing.T, c *client.Client) {
	ctx := testContext(t)
	session, err := concurrency.NewSession(c)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	mutex := concurrency.NewMutex(session, "mutex")
	if err := mutex.Lock(ctx); err != nil {
		t.Fatal(err)
	}
	if err := mutex.Unlock(ctx); err != nil {
		t.Fatal(err)
	}
	locks := v3lockpb.NewLockClient(c.ActiveConnection())
	held, err := locks.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: int64(session.Lease())})
	if err != nil || !strings.HasPrefix(string(held.Key), "lock/") {
		t.Fatalf("lock: %v, %v", held, err)
	}
	if resp, err := c.Get(ctx, string(held.Key)); err != nil || resp.Count != 1 {
		t.Errorf("the key of the lock: %v, %v", resp, err)
	}
	if _, err := locks.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.Key}); err != nil {
		t.Fatal(err)
	}
	if resp, err := c.Get(ctx, string(held.Key)); err != nil || resp.Count != 0 {
		t.Errorf("the key of the lock after the unlock: %v, %v", resp, err)
	}
}

func useElection(t *testing.T, c *client.Client) {
	ctx := testContext(t)
	lease, err := c.Grant(ctx, 60)
	if err != nil {
		t.Fatal(err)
	}
	elections := v3electionpb.NewElectionClient(c.ActiveConnection())
	won, err := elections.Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte("e"), Lease: int64(lease.ID), Value: []byte("me")})
	if err != nil || string(won.Leader.Name) != "e" || !strings.HasPrefix(string(won.Leader.Key), "e/") {
		t.Fatalf("campaign: %v, %v", won, err)
	}
	observing, stop := context.WithCancel(ctx)
	defer stop()
	observed, err := elections.Observe(observing, &v3electionpb.LeaderRequest{Name: []byte("e")})
	if err != nil {
		t.Fatal(err)
	}
	if seen, err := observed.Recv(); err != nil || string(seen.Kv.Key) != string(won.Leader.Key) {
		t.Fatalf("observe: %v, %v", seen, err)
	}
	if _, err := elections.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: won.Leader, Value: []byte("still me")}); err != nil {
		t.Fatal(err)
	}
	if leader, err := elections.Leader(ctx, &v3electionpb.LeaderRequest{Name: []byte("e")}); err != nil || string(leader.Kv.Value) != "still me" {
		t.Fatalf("leader: %v, %v", leader, err)
	}
	if _, err := elections.Resign(ctx, &v3electionpb.ResignRequest{Leader: won.Leader}); err != nil {
		t.Fatal(err)
	}
}

func useMaintenance(t *testing.T, c *client.Client, address string) {
	ctx := testContext(t)
	if status, err := c.Status(ctx, address); err != nil || status.Version == "" {
		t.Fatalf("status: %v, %v", status, err)
	}
	if _, err := c.HashKV(ctx, address, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Defragment(ctx, address); err != nil {
		t.Fatal(err)
	}
	if _, err := c.AlarmList(ctx); err != nil {
		t.Fatal(err)
	}
	snapshot, err := c.Snapshot(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	if n, err := io.Copy(io.Discard, snapshot); err != nil || n == 0 {
		t.Fatalf("snapshot: %d bytes, %v", n, err)
	}
	members, err := c.MemberList(ctx)
	if err != nil || len(members.Members) != 1 || members.Header.ClusterId == 0 {
		t.Fatalf("members: %v, %v", members, err)
	}
	// What is wrong has the same answer as at a member.
	if _, err := c.MemberRemove(ctx, 1); err == nil || err.Error() != "etcdserver: member not found" {
		t.Errorf("removed nobody: %v", err)
	}
}

var _ grpc.ClientConnInterface = (*cluster)(nil)
