package mvcc

import (
	"context"
	"sync/atomic"

	"quoin.dev/storage/mvcc/index"
)

// A Pin keeps one state of the store readable, whatever is written or compacted later. Compactions take effect as usual, but delete
// nothing that the Pin needs, so they do not finish until it is released.
type Pin struct {
	s        *Store
	at       index.Rev // the last change of the state
	oldest   int64     // the pinned revision; at most at.Main
	released atomic.Bool
}

// Pin pins the current revision. The caller must call Release.
func (s *Store) Pin() *Pin {
	s.mu.RLock()
	defer s.mu.RUnlock()
	current := s.current.Load()
	s.pins.add(current)
	return &Pin{s: s, at: index.EndOf(current), oldest: current}
}

// Pin pins what the transaction sees now: its changes so far, and none of the later ones. If revision is positive and not compacted,
// that revision stays readable too. The Pin may be read after End, on any goroutine. The caller must call Release.
func (t *Txn) Pin(revision int64) *Pin {
	// A compaction at the transaction's own revision would drop what its later changes supersede, so pin the one before.
	p := &Pin{s: t.s, at: index.EndOf(t.begin), oldest: t.begin}
	if n := len(t.changes); n > 0 {
		p.at = index.Rev{Main: t.begin + 1, Sub: int32(n - 1)}
	}
	if revision > 0 && revision >= t.s.compacted.Load() {
		p.oldest = min(p.oldest, revision)
	}
	t.s.pins.add(p.oldest)
	return p
}

// Release ends the use of the Pin. Further calls do nothing. It may be called after the store was closed.
func (p *Pin) Release() {
	if !p.released.Swap(true) {
		p.s.pins.remove(p.oldest)
	}
}

// Store returns the store that the Pin belongs to. The Pin must not be read after that store is closed.
func (p *Pin) Store() *Store { return p.s }

// Revision returns the current revision of the pinned state.
func (p *Pin) Revision() int64 { return p.at.Main }

// Range is Store.Range on the pinned state. Revisions older than the pinned ones are subject to compaction.
func (p *Pin) Range(ctx context.Context, key, end []byte, o RangeOptions, emit func(kv []byte) error) (RangeInfo, error) {
	return (&rangeReader{s: p.s, base: p, ctx: ctx, o: o, emit: emit}).metered(key, end)
}

// Measure is Store.Measure on the pinned state.
func (p *Pin) Measure(ctx context.Context, key, end []byte, o RangeOptions) (Cost, error) {
	return (&rangeReader{s: p.s, base: p, ctx: ctx, o: o}).measure(key, end)
}

// position returns where a range at the given revision reads, or false if the Pin does not protect that revision.
func (p *Pin) position(revision int64) (index.Rev, bool) {
	if p.released.Load() {
		panic("mvcc: internal error: read of a released pin")
	}
	if revision <= 0 || revision == p.at.Main {
		return p.at, true
	}
	return index.EndOf(revision), p.oldest <= revision && revision < p.at.Main
}
