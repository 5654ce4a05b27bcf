package store_test

import (
	"context"
	"testing"

	"go.uber.org/zap"

	"quoin.dev/client"
	"quoin.dev/proxy/internal/v2/store"
)

// end lets the TTL of a node be over, without waiting for it.
func end(t *testing.T, key string) {
	t.Helper()
	resp, err := cluster.Get(within(t), "/"+t.Name()+key)
	if err != nil || len(resp.Kvs) == 0 || resp.Kvs[0].Lease == 0 {
		t.Fatalf("%s has no lease: %v, %v", key, resp, err)
	}
	if _, err := cluster.Revoke(within(t), client.LeaseID(resp.Kvs[0].Lease)); err != nil {
		t.Fatal(err)
	}
}

func TestAKeyThatIsOverIsGone(t *testing.T) {
	s := open(t)
	set := change(t, s, store.Request{Path: "/a", Action: store.Set, Value: "x", TTL: seconds(100)})
	if set.Node.TTL != 100 || set.Node.Expiration == nil {
		t.Errorf("set: %s", text(set))
	}
	end(t, "/a")
	if _, err := s.Get(within(t), "/a", false); code(err) != store.KeyNotFound {
		t.Errorf("get: %v", err)
	}
	e := next(t, wait(t, s, "/a", false, set.Meta.Index+1))
	if e.Action != store.Expire || e.Node.Key != "/a" || e.Node.Value != nil || e.Node.Created != set.Node.Created || *e.Prev.Value != "x" {
		t.Errorf("wait: %s", text(e))
	}
}

// A refresh keeps the value, replaces the lease, and is not told to those who wait (etcd#8473).
func TestRefresh(t *testing.T) {
	s := open(t)
	set := change(t, s, store.Request{Path: "/a", Action: store.Set, Value: "x", TTL: seconds(100)})
	for _, r := range []store.Request{
		{Action: store.Update},
		{Action: store.CompareAndSwap, PrevValue: "x"},
		{Action: store.Set},
	} {
		r.Path, r.Refresh, r.TTL = "/a", true, seconds(200)
		if e := change(t, s, r); *e.Node.Value != "x" || e.Node.TTL != 200 || e.Prev == nil {
			t.Errorf("%s: %s", r.Action, text(e))
		}
	}
	change(t, s, store.Request{Path: "/a", Action: store.Update, Value: "y"})
	if e := next(t, wait(t, s, "/a", false, set.Meta.Index+1)); *e.Node.Value != "y" || e.Node.Expiration != nil || e.Prev.TTL == 0 {
		t.Errorf("wait: %s", text(e))
	}
	if _, err := s.Change(within(t), store.Request{Path: "/b", Action: store.Set, Refresh: true, TTL: seconds(5)}); code(err) != store.KeyNotFound {
		t.Errorf("refreshed a missing key: %v", err)
	}
}

// What is in a directory that has expired is gone at once, stays so when the directory comes back, and is deleted.
func TestDirectoryExpires(t *testing.T) {
	s := open(t)
	dir := store.Request{Path: "/d/e", Action: store.Set, Dir: true, TTL: seconds(100)}
	change(t, s, dir)
	change(t, s, store.Request{Path: "/d/e/f/g", Action: store.Set, Value: "x"})
	end(t, "/d/e/")
	for _, path := range []string{"/d/e", "/d/e/f", "/d/e/f/g"} {
		if _, err := s.Get(within(t), path, false); code(err) != store.KeyNotFound {
			t.Errorf("%s is there: %v", path, err)
		}
	}
	if _, err := s.Change(within(t), store.Request{Path: "/d/e/f/g", Action: store.Update, Value: "y"}); code(err) != store.KeyNotFound {
		t.Errorf("updated a key in a directory that has expired: %v", err)
	}
	change(t, s, store.Request{Path: "/d/e/h", Action: store.Set, Value: "x"})
	if e, err := s.Get(within(t), "/d", true); err != nil || len(e.Node.Nodes) != 1 || len(e.Node.Nodes[0].Nodes) != 1 {
		t.Errorf("got %s, %v", text(e), err)
	}
	if resp, err := cluster.Get(within(t), "/"+t.Name()+"/", client.WithPrefix(), client.WithCountOnly()); err != nil || resp.Count != 3 {
		t.Errorf("%d keys are left, %v", resp.Count, err)
	}
}

// Each who waits learns once that a directory has expired, also if he waits for a key in it, and nothing is left of it.
func TestSweep(t *testing.T) {
	s := open(t)
	for _, path := range []string{"/before", "/after"} {
		change(t, s, store.Request{Path: path, Action: store.Set, Dir: true, TTL: seconds(100)})
		change(t, s, store.Request{Path: path + "/x", Action: store.Set, Value: "x"})
	}
	end(t, "/before/")
	above, at := wait(t, s, "/", true, 0), wait(t, s, "/after", false, 0)
	inside, gone := wait(t, s, "/after/x", false, 0), wait(t, s, "/before/x", false, 0)
	ctx, cancel := context.WithCancel(within(t))
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.Sweep(ctx, zap.NewNop())
	}()
	if e := next(t, gone); e.Action != store.Expire || e.Node.Key != "/before" {
		t.Errorf("what was left from before: %s", text(e))
	}
	end(t, "/after/")
	for name, w := range map[string]*store.Waiter{"above": above, "at it": at, "inside": inside} {
		if e := next(t, w); e.Action != store.Expire || e.Node.Key != "/after" || !e.Node.Dir {
			t.Errorf("%s: %s", name, text(e))
		}
	}
	change(t, s, store.Request{Path: "/end", Action: store.Set})
	if e := next(t, above); e.Node.Key != "/end" {
		t.Errorf("above, after it: %s", text(e))
	}
	cancel()
	<-done
	if resp, err := cluster.Get(within(t), "/"+t.Name()+"/", client.WithPrefix(), client.WithCountOnly()); err != nil || resp.Count != 1 {
		t.Errorf("%d keys are left, %v", resp.Count, err)
	}
}
