package backend

import (
	"cmp"
	"slices"
)

// KeyParts divides the Key bucket of a View into consecutive parts that goroutines can read in parallel. It is valid until the
// View is closed.
type KeyParts struct {
	parts [][]uint64 // root pages of subtrees
	file  *readTx
	rest  *View // the last part: rows without pages of their own
}

// KeyParts returns parts that each hold the leaves of up to the given number of branch pages. A part may be empty.
func (v *View) KeyParts(branches int) *KeyParts {
	if !v.tx.direct {
		return &KeyParts{file: v.tx, rest: v}
	}
	return &KeyParts{
		parts: slices.Collect(slices.Chunk(v.tx.lookup.lowestBranches(), branches)),
		file:  v.tx,
		rest:  &View{tx: new(readTx), flushing: v.flushing, active: v.active},
	}
}

// lowestBranches returns the parents of the leaves in key order, or the root if it is a leaf. It reads only the first of them.
func (l *lookup) lowestBranches() []uint64 {
	isLeaf := func(id uint64) bool { return order.Uint16(l.data[id*l.pageSize+8:]) == leafPage }
	child := func(id uint64, i int) uint64 {
		_, id, _ = branchElement(l.data[id*l.pageSize:], i)
		return id
	}
	level := []uint64{l.root}
	for !isLeaf(level[0]) && !isLeaf(child(level[0], 0)) && !slices.ContainsFunc(level, isLeaf) {
		var below []uint64
		for _, id := range level {
			for i := range l.count(id * l.pageSize) {
				below = append(below, child(id, i))
			}
		}
		level = below
	}
	return level
}

// Len returns the number of parts, which is at least 1.
func (p *KeyParts) Len() int { return len(p.parts) + 1 }

// A PartReader holds the buffers of one goroutine.
type PartReader struct {
	p    *KeyParts
	rows rowReader
}

// NewReader returns a reader for any of the parts.
func (p *KeyParts) NewReader() *PartReader {
	r := &PartReader{p: p, rows: rowReader{file: p.file.file}}
	if l := &p.file.lookup; p.file.direct {
		r.rows.pageSize, r.rows.high = l.pageSize, uint64(len(l.data))/l.pageSize
	}
	return r
}

// Scan calls fn for the rows of a part in ascending order. It returns the first error of fn or of a read. key and value are valid
// during the call.
func (r *PartReader) Scan(part int, fn func(key, value []byte) error) error {
	if part == len(r.p.parts) {
		return r.p.rest.scanKeys(nil, nil, fn)
	}
	var rowErr error
	row := func(key, value []byte) bool {
		rowErr = fn(key, value)
		return rowErr == nil
	}
	for _, id := range r.p.parts[part] {
		if more, err := r.rows.subtree(id, 1, 0, nil, row); !more {
			return cmp.Or(err, rowErr)
		}
	}
	return nil
}
