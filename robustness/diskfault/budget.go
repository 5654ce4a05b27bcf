//go:build linux

package diskfault

import "sync/atomic"

// budget limits the memory that all undo journals of a disk share.
type budget struct {
	limit     int64
	used      atomic.Int64
	overflows atomic.Int64
}

// reserve adds bytes to the usage, even beyond the limit, and reports whether the usage is still within the limit.
func (b *budget) reserve(bytes int64) bool {
	if b.used.Add(bytes) <= b.limit {
		return true
	}
	b.overflows.Add(1)
	return false
}

func (b *budget) release(bytes int64) { b.used.Add(-bytes) }
