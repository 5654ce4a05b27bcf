package index

// Usage is what the revisions of one key occupy.
type Usage struct {
	Key []byte
	// LiveBytes is the size of the newest row, or 0 if the key is deleted. HistoryBytes is the size of the superseded rows.
	// Neither includes tombstones, whose size the index does not know.
	LiveBytes, HistoryBytes int64
	// Revisions counts all revisions, including the Tombstones.
	Revisions, Tombstones int64
}

// A UsageCursor is the position of a walk over all revisions. The zero value starts at the first key.
type UsageCursor struct {
	// Rows, if not nil, is shown every revision of the walk.
	Rows RowVisitor

	from []byte // the next key to start

	// A key can have millions of revisions, so the walk may pause within its history.
	open    Usage
	next    uint32 // the oldRev to continue with, or 0
	nextRev Rev    // its revision, which shows whether compaction has freed it since
	newer   int64  // the revision that has superseded it
}

// A RowVisitor is shown single revisions.
type RowVisitor interface {
	// VisitRow gets the size of a row, which is 0 for a tombstone, and the lowest revision at which a compaction drops the row.
	// That is 0 for the current version of a key.
	VisitRow(key []byte, rowBytes, droppedAt int64)
}

// visit passes a revision of the open key to Rows. Revisions come newest first.
func (c *UsageCursor) visit(main, rowBytes int64, tombstone bool) {
	if c.Rows == nil {
		return
	}
	droppedAt := c.newer
	if tombstone {
		droppedAt = main + 1
	}
	c.Rows.VisitRow(c.open.Key, rowBytes, droppedAt)
	c.newer = main
}

// Usage continues a walk over all keys, including deleted ones, and calls fn for each in ascending order. It visits at most max
// revisions, and returns true when no key is left. The index may change between calls.
func (x *Index) Usage(c *UsageCursor, max int, fn func(Usage)) (done bool) {
	if c.next != 0 {
		if p := x.oldRevs.find(c.next); p == nil || (Rev{Main: p.main, Sub: p.sub}) != c.nextRev {
			c.next = 0 // the compaction that dropped it drops the older ones too
		}
		if max = x.addHistory(c, max); c.next != 0 {
			return false
		}
		fn(c.open)
	}
	var p path
	l, pos, _ := x.locate(c.from, &p)
	for ; ; l, pos = x.leaves.at(l.next), 0 {
		for ; pos < int(l.n); pos++ {
			r := x.arena.record(l.entries[pos].ref())
			if max <= 0 {
				c.from = r.key()
				return false
			}
			c.open, c.next = Usage{Key: r.key(), LiveBytes: int64(r.size().bytes()), Revisions: 1}, r.history()
			if r.tombstone() {
				c.open.Tombstones++
			}
			c.newer = 0
			c.visit(r.modMain(), c.open.LiveBytes, r.tombstone())
			if max = x.addHistory(c, max-1); c.next != 0 {
				c.from = append(r.key(), 0) // copies the key, which has no spare capacity
				return false
			}
			fn(c.open)
		}
		if l.next == 0 {
			return true
		}
	}
}

// addHistory adds up to max superseded revisions to the open key, and returns what is left of max.
func (x *Index) addHistory(c *UsageCursor, max int) (left int) {
	for ; c.next != 0; max-- {
		p := x.oldRevs.at(c.next)
		if max <= 0 {
			c.nextRev = Rev{Main: p.main, Sub: p.sub}
			break
		}
		c.open.HistoryBytes += int64(p.size.bytes())
		c.open.Revisions++
		if p.generation == generationNone {
			c.open.Tombstones++
		}
		c.visit(p.main, int64(p.size.bytes()), p.generation == generationNone)
		c.next = p.next
	}
	return max
}
