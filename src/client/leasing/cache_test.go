package leasing

import (
	"fmt"
	"testing"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
)

func own(t *testing.T, c *cache, key string, created int64, kv *mvccpb.KeyValue) ownedKey {
	t.Helper()
	p := c.plan(key, time.Now)
	if p.readAction != acquire {
		t.Fatalf("the step for %s is %d", key, p.readAction)
	}
	c.acquired(key, created, kv, &pb.ResponseHeader{}, time.Now())
	return p.evicted
}

func started() *cache {
	c := newCache()
	c.extend(time.Now().Add(time.Hour))
	return c
}

// TestBounds: neither keys nor values grow without bound, and what goes is what was not read for the longest time.
func TestBounds(t *testing.T) {
	c := started()
	value := make([]byte, maxBytes/100)
	for i := range int64(2 * maxKeys) {
		kv := &mvccpb.KeyValue{}
		if i%50 == 0 {
			kv.Value = value
		}
		evicted := own(t, c, fmt.Sprint(i), i+1, kv)
		if i > 0 {
			c.plan("0", time.Now)
		}
		if want := (ownedKey{fmt.Sprint(i - maxKeys + 1), i - maxKeys + 2}); i >= maxKeys && evicted != want || i < maxKeys && evicted.created != 0 {
			t.Fatalf("key %d replaces %v", i, evicted)
		}
		if len(c.entries) > maxKeys || c.lru.Len() != len(c.entries) || c.bytes > maxBytes {
			t.Fatalf("%d keys, %d in the order, %d bytes", len(c.entries), c.lru.Len(), c.bytes)
		}
	}
	if p := c.plan("0", time.Now); p.readAction != serveCached {
		t.Errorf("the key that is read all the time has step %d", p.readAction)
	}
}

// TestRaces are orders of events in which a value must not be kept, or not be answered.
func TestRaces(t *testing.T) {
	kv, h := &mvccpb.KeyValue{Value: []byte("v")}, &pb.ResponseHeader{}
	for name, c := range map[string]struct {
		do   func(c *cache)
		want readAction
	}{
		"nothing": {func(*cache) {}, serveCached},
		"revoked": {func(c *cache) { c.disown("k", 6, time.Now()) }, forward},
		"revoked, and a late word of an earlier time": {func(c *cache) { c.disown("k", 4, time.Now()) }, serveCached},
		"the lease is in doubt":                       {func(c *cache) { c.extend(time.Now()) }, forward},
		"a write is under way":                        {func(c *cache) { c.beginWrite("k") }, forward},
		"written":                                     {func(c *cache) { c.endWrite(c.beginWrite("k"), true, time.Now()) }, refresh},
		"a write has no answer":                       {func(c *cache) { c.endWrite(c.beginWrite("k"), false, time.Now()) }, forward},
		"two writes, one has ended": {func(c *cache) {
			w := c.beginWrite("k")
			c.beginWrite("k")
			c.endWrite(w, true, time.Now())
		}, forward},
		"read before a write, answered after it": {func(c *cache) {
			c.endWrite(c.beginWrite("k"), true, time.Now())
			p := c.plan("k", time.Now)
			c.endWrite(c.beginWrite("k"), true, time.Now())
			c.refreshed("k", p.generation, kv, h)
		}, refresh},
		"read after a write": {func(c *cache) {
			c.endWrite(c.beginWrite("k"), true, time.Now())
			c.refreshed("k", c.plan("k", time.Now).generation, kv, h)
		}, serveCached},
		"read in one ownership, answered in the next": {func(c *cache) {
			c.endWrite(c.beginWrite("k"), true, time.Now())
			p := c.plan("k", time.Now)
			c.disown("k", 6, time.Now())
			c.entries["k"].cooldownUntil = time.Time{}
			c.plan("k", time.Now)
			c.acquired("k", 8, &mvccpb.KeyValue{Lease: 1}, h, time.Now())
			c.refreshed("k", p.generation, kv, h)
		}, refresh},
		"another key": {func(c *cache) { c.disown("l", 6, time.Now()) }, serveCached},
	} {
		t.Run(name, func(t *testing.T) {
			cache := started()
			own(t, cache, "k", 5, kv)
			if c.do(cache); cache.plan("k", time.Now).readAction != c.want {
				t.Errorf("step %d", cache.plan("k", time.Now).readAction)
			}
		})
	}
	t.Run("revoked before the answer to the request that acquired it", func(t *testing.T) {
		c := started()
		c.plan("k", time.Now)
		c.disown("k", 6, time.Now())
		c.acquired("k", 5, kv, h, time.Now())
		if p := c.plan("k", time.Now); p.readAction != forward {
			t.Errorf("step %d", p.readAction)
		}
	})
	t.Run("a key with a lease", func(t *testing.T) {
		c := started()
		own(t, c, "k", 5, &mvccpb.KeyValue{Lease: 7})
		if p := c.plan("k", time.Now); p.readAction != refresh {
			t.Errorf("step %d", p.readAction)
		}
	})
}
