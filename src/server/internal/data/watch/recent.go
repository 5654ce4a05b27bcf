package watch

import (
	"slices"
	"sync"
	"sync/atomic"
)

// Memory limits for changes that are not dispatched yet (inbox) and for dispatched ones (recent). A recent change takes twice
// its size, because it keeps its encoded event.
const (
	inboxBytes    = 64 << 20
	recentBytes   = 1 << 20
	recentBatches = 2 << 10
)

// inbox buffers the applier's changes for the dispatcher.
type inbox struct {
	wake      chan struct{} // signalled when there is work for the dispatcher
	watched   atomic.Bool   // there is a watcher; otherwise changes are discarded
	published atomic.Int64  // the revision of the last batch

	mu       sync.Mutex
	batches  []batch
	bytes    int
	maxBytes int
	// overflow: the dispatcher is so far behind that batches up to upTo were dropped.
	overflow bool
	upTo     int64
}

func (in *inbox) init() { in.wake, in.maxBytes = make(chan struct{}, 1), inboxBytes }

func (in *inbox) put(b batch) {
	in.mu.Lock()
	if in.bytes > in.maxBytes {
		in.batches, in.bytes, in.overflow = nil, 0, true
	}
	in.batches = append(in.batches, b)
	in.bytes += b.bytes
	if in.overflow {
		in.upTo = b.revision
		in.batches, in.bytes = nil, 0
	}
	in.mu.Unlock()
	in.published.Store(b.revision)
	signal(in.wake)
}

// take empties the inbox. lost says that batches up to upTo were dropped.
func (in *inbox) take() (batches []batch, upTo int64, lost bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	batches, upTo, lost = in.batches, in.upTo, in.overflow
	in.batches, in.bytes, in.overflow = nil, 0, false
	return batches, upTo, lost
}

// recent is the last batches that were dispatched, without a gap.
type recent struct {
	batches []*batch
	bytes   int
}

func (r *recent) add(b *batch) {
	r.batches = append(r.batches, b)
	r.bytes += b.bytes
	drop := 0
	for len(r.batches)-drop > recentBatches || (r.bytes > recentBytes && len(r.batches)-drop > 1) {
		r.bytes -= r.batches[drop].bytes
		drop++
	}
	if drop > 0 {
		clear(r.batches[:drop])
		r.batches = r.batches[drop:]
	}
}

// covers reports whether r holds every dispatched batch from revision on.
func (r *recent) covers(revision int64) bool {
	return len(r.batches) > 0 && revision >= r.batches[0].revision
}

// from returns the batches of revision and later ones, at most n; false if the first of them may have been dropped.
func (r *recent) from(revision int64, n int) ([]*batch, bool) {
	if !r.covers(revision) {
		return nil, false
	}
	i, _ := slices.BinarySearchFunc(r.batches, revision, func(b *batch, rev int64) int { return int(b.revision - rev) })
	return r.batches[i:min(i+n, len(r.batches))], true
}
