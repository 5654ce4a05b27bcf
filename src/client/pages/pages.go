// Package pages reads the keys of a prefix in pages, all at one revision.
package pages

import (
	"context"
	"io"

	"quoin.dev/client"
)

// The number of keys per page adapts to the previous page. It aims for a size between smallPage and largePage, up to maxKeys.
const (
	firstKeys = 128
	maxKeys   = 8192
	smallPage = 512 << 10 // bytes
	largePage = 2 << 20   // bytes
)

// Get is client.KV.Get, or a wrapper that adds, for example, a timeout or retries.
type Get func(ctx context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error)

// Reader reads page after page. Large values make the pages short, so that neither side holds more than some megabytes.
type Reader struct {
	get       Get
	opts      []client.OpOption
	next, end string // the remaining range
	revision  int64
	limit     int // number of keys in the next page
	done      bool
}

// New returns a Reader of the keys with the prefix ("" = all) at the revision (0 = the latest when the first page is read). opts
// apply to every request. They must not change the range, the order or the limit.
func New(get Get, prefix string, revision int64, opts ...client.OpOption) *Reader {
	if prefix == "" {
		return NewRange(get, "\x00", "\x00", revision, opts...)
	}
	return NewRange(get, prefix, client.GetPrefixRangeEnd(prefix), revision, opts...)
}

// NewRange is like New, for the keys from key up to but not including end. An end of "\x00" means no upper bound, and "" means only key.
func NewRange(get Get, key, end string, revision int64, opts ...client.OpOption) *Reader {
	if end == "" {
		end = key + "\x00"
	}
	return &Reader{get: get, opts: opts, next: key, end: end, revision: revision, limit: firstKeys}
}

// Next returns the next page, which may be empty, or io.EOF after the last. A page's Count includes its own and all later keys.
func (r *Reader) Next(ctx context.Context) (*client.GetResponse, error) {
	if r.done {
		return nil, io.EOF
	}
	opts := append([]client.OpOption{client.WithRange(r.end), client.WithRev(r.revision), client.WithLimit(int64(r.limit))}, r.opts...)
	page, err := r.get(ctx, r.next, opts...)
	if err != nil {
		return nil, err
	}
	if r.revision == 0 {
		r.revision = page.Header.Revision
	}
	if !page.More || len(page.Kvs) == 0 {
		r.done = true
		return page, nil
	}
	r.next = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	r.limit = nextLimit(r.limit, page)
	return page, nil
}

// Revision returns the revision being read. If none was given, it returns 0 before the first page.
func (r *Reader) Revision() int64 { return r.revision }

// Skip advances the start of the next page to key; it never moves back. As in a range, "\x00" means the end of the key space.
func (r *Reader) Skip(key string) {
	switch {
	case key == "\x00" || r.end != "\x00" && key >= r.end:
		r.done = true
	case key > r.next:
		r.next = key
	}
}

// nextLimit returns how many keys to ask for after a page.
func nextLimit(keys int, last *client.GetResponse) int {
	size := 0
	for _, kv := range last.Kvs {
		size += len(kv.Key) + len(kv.Value)
	}
	switch {
	case size < smallPage:
		return min(2*keys, maxKeys)
	case size > largePage:
		return max(keys/2, 1)
	}
	return keys
}
