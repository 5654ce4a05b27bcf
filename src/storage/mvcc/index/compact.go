package index

import (
	"math"
	"math/bits"
)

// Compact removes, key by key, the revisions that no read at atRev or later can see. For each key it keeps all revisions >
// atRev, and the newest revision <= atRev unless that is a tombstone older than atRev. It calls drop once for every removed
// revision. Keys left without a revision are removed.
//
// One call does at most about max units of work; max <= 0 means no limit. Skipping a leaf, visiting a key and dropping a
// revision cost one unit each. The call also moves up to about max blocks out of chunks that are mostly garbage. At the limit
// it returns the key to resume from and false. That key may have been visited already; compacting it again changes nothing.
func (x *Index) Compact(atRev int64, from []byte, max int, drop func(rev Rev)) (next []byte, done bool) {
	if max <= 0 {
		max = math.MaxInt
	}
	c := compaction{x: x, atRev: atRev, work: max, dropped: drop}
	for key := from; ; {
		resume, fence := c.leaf(key)
		switch {
		case resume != nil:
			x.sweep(max)
			return resume, false
		case fence == nil:
			if x.sweep(max) {
				return nil, true
			}
			if len(key) == 0 {
				key = []byte{0}
			}
			return key, false
		case c.work <= 0:
			x.sweep(max)
			return fence, false
		}
		key = fence
	}
}

// A compaction is one call of Compact.
type compaction struct {
	x       *Index
	atRev   int64
	work    int // units left
	dropped func(Rev)
}

// leaf compacts the keys >= key in the next leaf that has compactable keys. resume is the key to continue from if the work
// budget ran out within the leaf. fence is the start of the following leaf, or nil after the last leaf.
func (c *compaction) leaf(key []byte) (resume, fence []byte) {
	var p path
	l, pos, _ := c.x.locate(key, &p)
	if l.compactable>>pos == 0 {
		if key = c.skipCleanLeaves(l); key == nil || c.work <= 0 {
			return nil, key
		}
		l, pos, _ = c.x.locate(key, &p)
	}
	fence = c.x.fence(&p)
	gone := uint64(0)
	for todo := l.compactable >> pos << pos; todo != 0; todo &= todo - 1 {
		i := bits.TrailingZeros64(todo)
		r := c.x.arena.record(l.entries[i].ref())
		if c.work <= 0 || !c.key(r) {
			resume = r.key()
			break
		}
		switch {
		case r.history() != 0:
		case !r.tombstone():
			l.compactable &^= 1 << i
		case r.modMain() < c.atRev:
			gone |= 1 << i
			c.dropped(r.meta().Mod)
		}
	}
	c.work--
	if gone != 0 {
		c.x.removeKeys(&p, gone)
	}
	return resume, fence
}

// skipCleanLeaves moves right from l past leaves without compactable keys, while the work budget lasts. It returns the first
// key of the leaf where it stops, or nil at the end of the tree.
func (c *compaction) skipCleanLeaves(l *leaf) []byte {
	for l.next != 0 {
		l = c.x.leaves.at(l.next)
		c.work--
		if l.n > 0 && (l.compactable != 0 || c.work <= 0) {
			return c.x.arena.key(l.entries[0].ref())
		}
	}
	return nil
}

// key drops the superseded revisions of one key. It returns false if the work budget ran out first.
func (c *compaction) key(r record) (finished bool) {
	c.work--
	c.x.dropLandmarks(r, c.atRev)
	if r.modMain() <= c.atRev {
		rest := c.drop(r.history(), generationNone)
		r.setHistory(rest)
		return rest == 0
	}
	kept, newer := c.x.seek(r, EndOf(c.atRev))
	if kept == 0 {
		return true
	}
	p := c.x.oldRevs.at(kept)
	p.next = c.drop(p.next, p.generation)
	if p.next != 0 {
		return false
	}
	// Drop an old tombstone last. Otherwise the revision that it hides would become visible again.
	if p.generation == generationNone && p.main < c.atRev {
		c.drop(kept, generationNone)
		if newer == 0 {
			r.setHistory(0)
		} else {
			c.x.oldRevs.at(newer).next = 0
		}
	}
	return true
}

// drop removes superseded revisions starting at front while the work budget lasts, but at least one. It returns the rest of the
// list. keptGeneration is the generation of the oldRev that precedes front in the list.
func (c *compaction) drop(front, keptGeneration uint32) (rest uint32) {
	rest, dropped := c.x.dropOldRevs(front, keptGeneration, max(1, c.work), c.dropped)
	c.work -= dropped
	return rest
}
