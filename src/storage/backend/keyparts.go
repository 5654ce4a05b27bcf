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
	err   error // from reading the branch pages; Scan returns it
}

// KeyParts returns parts that each hold the leaves of up to the given number of branch pages. A part may be empty.
func (v *View) KeyParts(branches int) *KeyParts {
	if !v.tx.direct {
		return &KeyParts{file: v.tx, rest: v}
	}
	p := &KeyParts{file: v.tx, rest: &View{tx: new(readTx), flushing: v.flushing, active: v.active}}
	var lowest []uint64
	lowest, p.err = p.NewReader().rows.lowestBranches(v.tx.lookup.root)
	p.parts = slices.Collect(slices.Chunk(lowest, branches))
	return p
}

// lowestBranches returns the parents of the leaves in key order, or the root if it is a leaf. It reads only the first of them.
func (r *rowReader) lowestBranches(root uint64) ([]uint64, error) {
	level := []uint64{root}
	for range maxDepth {
		var below []uint64
		for _, id := range level {
			p, err := r.load(&r.spans[0], id, 1)
			if err != nil || p.kind() == leafPage {
				return level, err
			}
			if below == nil {
				if child, err := r.load(&r.spans[1], p.child(0), 1); err != nil || child.kind() == leafPage {
					return level, err
				}
			}
			for i := range p.count() {
				below = append(below, p.child(i))
			}
		}
		level = below
	}
	return level, nil // Scan reports a tree that is too deep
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
	if r.p.err != nil {
		return r.p.err
	}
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
