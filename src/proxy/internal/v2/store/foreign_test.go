package store_test

import (
	"context"
	"maps"
	"strings"
	"sync"
	"testing"

	"go.uber.org/zap"

	"quoin.dev/client"
	"quoin.dev/proxy/internal/v2/store"
)

// putV3 writes keys below the prefix of the test's store, as another application would.
func putV3(t *testing.T, keys map[string]string) {
	t.Helper()
	for key, value := range keys {
		if _, err := cluster.Put(within(t), "/"+t.Name()+key, value); err != nil {
			t.Fatal(err)
		}
	}
}

// v3Keys returns the keys of the test's tree, with their values.
func v3Keys(t *testing.T) map[string]string {
	t.Helper()
	resp, err := cluster.Get(within(t), "/"+t.Name()+"/", client.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	keys := map[string]string{}
	for _, kv := range resp.Kvs {
		keys[strings.TrimPrefix(string(kv.Key), "/"+t.Name())] = string(kv.Value)
	}
	return keys
}

func TestWritesRefuseToTouchOtherKeys(t *testing.T) {
	const record = `{"value":"x"}`
	recursive := store.Request{Path: "/d", Action: store.Delete, Recursive: true}
	for name, c := range map[string]struct {
		key, value string
		request    store.Request
	}{
		"new parents":          {"/s/orders/1", "x", store.Request{Path: "/s/batman/leader", Action: store.Set}},
		"above similar values": {"/s/orders/1", record, store.Request{Path: "/s/leader", Action: store.Set}},
		"new directory":        {"/s/1", "x", store.Request{Path: "/s", Action: store.Create, Dir: true}},
		"in-order key":         {"/s/1", "x", store.Request{Path: "/s", Action: store.Create, InOrder: true}},
		"set":                  {"/k", "x", store.Request{Path: "/k", Action: store.Set}},
		"set other JSON":       {"/k", `{"value":"x","unit":"m"}`, store.Request{Path: "/k", Action: store.Set}},
		"set an empty value":   {"/k", "", store.Request{Path: "/k", Action: store.Set}},
		"set without a parent": {"/s/k", "x", store.Request{Path: "/s/k", Action: store.Set}},
		"set a directory":      {"/k", "x", store.Request{Path: "/k", Action: store.Set, Dir: true}},
		"update":               {"/d/k", "x", store.Request{Path: "/d/k", Action: store.Update}},
		"refresh":              {"/k", "x", store.Request{Path: "/k", Action: store.Set, Refresh: true, TTL: seconds(9)}},
		"compare and swap":     {"/k", "x", store.Request{Path: "/k", Action: store.CompareAndSwap, PrevValue: "x"}},
		"compare and delete":   {"/k", "x", store.Request{Path: "/k", Action: store.CompareAndDelete, PrevValue: "x"}},
		"delete":               {"/k", "x", store.Request{Path: "/k", Action: store.Delete}},
		"delete a directory":   {"/s/", "x", store.Request{Path: "/s", Action: store.Delete, Dir: true}},
		"delete its parent":    {"/d/k", "x", recursive},
		"delete its ancestor":  {"/d/s/k", record, recursive},
		"delete an empty one":  {"/d/a/k", record, store.Request{Path: "/d", Action: store.Delete, Dir: true}},
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t)
			change(t, s, store.Request{Path: "/d/own", Action: store.Set})
			putV3(t, map[string]string{c.key: c.value})
			before := v3Keys(t)
			if _, err := s.Change(within(t), c.request); code(err) != store.InvalidField || !strings.Contains(err.Error(), t.Name()+c.key) {
				t.Errorf("got %v, want a refusal that names the key", err)
			}
			if after := v3Keys(t); !maps.Equal(after, before) {
				t.Errorf("got %v, want %v", after, before)
			}
		})
	}
}

func TestV3ClientsMayWriteRecordsIntoDirectories(t *testing.T) {
	s := open(t)
	change(t, s, store.Request{Path: "/d", Action: store.Set, Dir: true})
	putV3(t, map[string]string{"/d/a": `{"value":"x"}`, "/d/b": ` { "value": "x" }`, "/d/c": ` { "value": "x" }`})
	change(t, s, store.Request{Path: "/d/a", Action: store.Set, Value: "y"})
	change(t, s, store.Request{Path: "/d/b", Action: store.Set, Value: "y"})
	change(t, s, store.Request{Path: "/d", Action: store.Delete, Recursive: true})
	if left := v3Keys(t); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

func TestExpiryLeavesOtherKeys(t *testing.T) {
	s := open(t)
	change(t, s, store.Request{Path: "/d", Action: store.Set, Dir: true, TTL: seconds(100)})
	change(t, s, store.Request{Path: "/d/e", Action: store.Set, Dir: true, TTL: seconds(100)})
	for _, path := range []string{"/d/a", "/d/c/x", "/d/c/z", "/d/e/x"} {
		change(t, s, store.Request{Path: path, Action: store.Set})
	}
	others := map[string]string{"/d/b": "x", "/d/c/y": "x", "/d/s/k": `{"value":"x"}`}
	putV3(t, others)
	end(t, "/d/e/")
	end(t, "/d/")
	first := wait(t, s, "/d/a", false, 0)
	ctx, cancel := context.WithCancel(within(t))
	var sweeper sync.WaitGroup
	sweeper.Go(func() { s.Sweep(ctx, zap.NewNop()) })
	e := next(t, first)
	cancel()
	sweeper.Wait()
	if left := v3Keys(t); e.Action != store.Expire || !maps.Equal(left, others) {
		t.Errorf("after %s, got %v, want %v", text(e), left, others)
	}
}

func TestRecursiveDeleteTakesWhatHasExpiredInside(t *testing.T) {
	s := open(t)
	change(t, s, store.Request{Path: "/d/e", Action: store.Set, Dir: true, TTL: seconds(100)})
	change(t, s, store.Request{Path: "/d/e/f/g", Action: store.Set})
	end(t, "/d/e/")
	change(t, s, store.Request{Path: "/d", Action: store.Delete, Recursive: true})
	if left := v3Keys(t); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

func TestLoadDoesNotTakeOtherKeysForItsOwn(t *testing.T) {
	for name, key := range map[string]string{"at a file": "/a", "in a directory": "/d/other"} {
		t.Run(name, func(t *testing.T) {
			s := open(t)
			putV3(t, map[string]string{key: "x"})
			_, err := s.Load(within(t), strings.NewReader(`{"key":"/a","value":"old"} {"key":"/d","dir":true}`))
			if code(err) != store.InvalidField || v3Keys(t)[key] != "x" {
				t.Errorf("got %v, and the keys %v", err, v3Keys(t))
			}
		})
	}
}

// A key that other v2 requests create, change or delete meanwhile is not mistaken for another application's.
func TestBusyKeysCanBeSetAndDeleted(t *testing.T) {
	s := open(t)
	var writers sync.WaitGroup
	for writer := range 16 {
		writers.Go(func() {
			for i := range 20 {
				r := store.Request{Path: "/d/e/k", Action: store.Set}
				if writer == 0 && i%4 == 3 {
					r = store.Request{Path: "/d", Action: store.Delete, Recursive: true}
				}
				if _, err := s.Change(within(t), r); err != nil {
					t.Errorf("%s: %v", r.Action, err)
				}
			}
		})
	}
	writers.Wait()
}
