package index

import (
	"bytes"
	"math"
	"math/bits"
)

// Scan calls fn in ascending order for the keys in [from, to) that exist at main revision atRev. A nil to means no upper bound.
// Scan visits at most max keys, counting those that did not exist at atRev; max <= 0 means no limit. At the limit it returns
// the key to resume from and false. It returns true when the range is exhausted or fn returned false.
func (x *Index) Scan(from, to []byte, atRev int64, max int, fn func(key []byte, m Meta) bool) (next []byte, done bool) {
	next, _, done = x.ScanAt(from, to, EndOf(atRev), max, fn)
	return next, done
}

// ScanAt is like Scan for a position as in GetAt. It also returns how many keys it visited.
func (x *Index) ScanAt(from, to []byte, at Rev, max int, fn func(key []byte, m Meta) bool) (next []byte, visited int, done bool) {
	if to != nil && bytes.Compare(from, to) >= 0 {
		return nil, 0, true
	}
	if max <= 0 {
		max = math.MaxInt
	}
	var p path
	l, pos, _ := x.locate(from, &p)
	for {
		end, last := int(l.n), l.next == 0
		if to != nil && pos < end && bytes.Compare(x.arena.key(l.entries[end-1].ref()), to) >= 0 {
			end, _ = l.find(&x.arena, to)
			last = true
		}
		stop := end
		if end-pos > max-visited {
			stop = pos + max - visited
		}
		reached, more := x.scanLeaf(l, pos, stop, at, fn)
		visited += reached - pos
		switch {
		case !more:
			return nil, visited, true
		case stop < end:
			return x.arena.key(l.entries[stop].ref()), visited, false
		case last:
			return nil, visited, true
		}
		l = x.leaves.at(l.next)
		pos = 0
	}
}

// scanLeaf calls fn for those of the keys pos to end-1 of a leaf that exist at the position at. It returns the end
// of the keys that it visited, and false when fn returned false.
func (x *Index) scanLeaf(l *leaf, pos, end int, at Rev, fn func(key []byte, m Meta) bool) (reached int, more bool) {
	// Bit i of latestVisible is set if the newest revision of key i is the visible one. Computing it up front lets the
	// CPU overlap the loads of all records. Between calls of fn, each load would stall separately.
	latestVisible := uint64(0)
	for i := pos; i < end; i++ {
		if !x.arena.record(l.entries[i].ref()).mod().after(at) {
			latestVisible |= 1 << i
		}
	}
	for i := pos; i < end; i++ {
		bit := uint64(1) << i
		if latestVisible&bit != 0 && l.live&bit == 0 {
			continue
		}
		r := x.arena.record(l.entries[i].ref())
		m, ok := Meta{}, true
		if latestVisible&bit != 0 {
			m = r.meta()
		} else {
			m, ok = x.oldRevAt(r, at)
		}
		if ok && !fn(r.key(), m) {
			return i + 1, false
		}
	}
	return end, true
}

// CountLatest returns how many keys in [from, to) exist at head; to nil means to the end.
func (x *Index) CountLatest(from, to []byte) int64 {
	end := int64(x.live)
	if to != nil {
		end = x.rank(to)
	}
	return max(0, end-x.rank(from))
}

// SkipDeleted returns the first key at or after from that exists at head, in logarithmic time. If there is none, it returns a key
// after all keys of the index.
func (x *Index) SkipDeleted(from []byte) []byte {
	before := uint32(x.rank(from))
	node := x.root
	for range x.height {
		in := x.inners.at(node)
		i := 0
		for ; i < int(in.n) && before >= in.live[i]; i++ {
			before -= in.live[i]
		}
		node = in.child[i]
	}
	l := x.leaves.at(node)
	live := l.live
	for ; before > 0; before-- {
		live &= live - 1
	}
	if live != 0 {
		return x.arena.key(l.entries[bits.TrailingZeros64(live)].ref())
	}
	if l.n == 0 {
		return from
	}
	last := x.arena.key(l.entries[l.n-1].ref())
	if bytes.Compare(from, last) > 0 {
		return from
	}
	return append(bytes.Clone(last), 0)
}

// rank returns how many live keys are less than key.
func (x *Index) rank(key []byte) int64 {
	if len(key) == 0 {
		return 0
	}
	var p path
	l, pos, _ := x.locate(key, &p)
	sum := int64(bits.OnesCount64(l.live & (1<<pos - 1)))
	for _, s := range p.steps[:x.height] {
		for _, n := range x.inners.at(s.node).live[:s.at] {
			sum += int64(n)
		}
	}
	return sum
}
