package cache

import (
	"context"

	"quoin.dev/client"
)

// Get reads a key or, with WithRange, WithPrefix or WithFromKey, a key range, like client.KV.Get. The caller may modify the
// response, except for the bytes of keys and values, which are shared.
func (c *Cache) Get(ctx context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error) {
	op := client.OpGet(key, opts...)
	if s := c.stateFor(ctx, op); s != nil {
		return s.get(op), nil
	}
	return c.client.Get(ctx, key, opts...)
}

// stateFor returns a copy that is fresh enough for op, or nil if the cluster must serve op.
func (c *Cache) stateFor(ctx context.Context, op client.Op) *state {
	s := c.state.Load()
	if s == nil || !cacheable(op) || !c.covers(op) {
		return nil
	}
	if op.IsSerializable() {
		return s
	}
	revision, err := c.latestRevision(ctx)
	if err != nil {
		return nil
	}
	return c.waitForRevision(ctx, revision)
}

// cacheable reports whether op can be served from the latest revision in key order.
func cacheable(op client.Op) bool {
	return op.Rev() == 0 && !op.IsSortSet() && op.MinModRev() == 0 && op.MaxModRev() == 0 && op.MinCreateRev() == 0 && op.MaxCreateRev() == 0
}

// covers reports whether the cache has the whole range of a request.
func (c *Cache) covers(op client.Op) bool {
	key, end := string(op.KeyBytes()), string(op.RangeBytes())
	if key == "" || key < c.prefix {
		return false
	}
	if c.end == "\x00" { // the prefix extends to the end of the key space
		return true
	}
	if end == "" {
		return key < c.end
	}
	return end != "\x00" && end <= c.end
}
