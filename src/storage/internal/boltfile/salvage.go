package boltfile

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"slices"
)

// Remains reads what is left of one transaction of a file that may be damaged. It never passes a page to bbolt.
type Remains struct {
	meta
	f io.ReaderAt
	// sums has the right checksum of every page of the tree, or is nil. If exact, it also tells which pages are free.
	sums  *State
	exact bool
	// guessed means that no meta page refers to the root, which may therefore be only one leaf of the real one.
	guessed bool

	// Survey sets the fields below.
	verified bool
	found    *State // the checksums of the pages that the tree refers to, as they are in the file
	findings []error
	lost     []uint64 // the pages that cannot be used
}

// Trees returns the transactions of the valid meta pages, latest first. Error: ErrByteOrder.
func Trees(f io.ReaderAt, size int64) (trees []*Remains, err error) {
	for at := int64(0); at <= maxPageBytes; at = max(2*at, minPageBytes) {
		var p [sealEnd]byte
		if _, err := f.ReadAt(p[:], at); err != nil {
			continue
		}
		if m, ok := parseMeta(p[:]); ok && (at == 0 || at == int64(m.pageSize)) {
			m.high = min(m.high, uint64(size)/uint64(m.pageSize)+maxMissingPages)
			trees = append(trees, &Remains{meta: m, f: f})
		}
	}
	if len(trees) == 0 && otherByteOrder(f) {
		return nil, ErrByteOrder
	}
	if len(trees) == 2 && trees[0].txid < trees[1].txid {
		slices.Reverse(trees)
	}
	return trees, nil
}

// maxMissingPages bounds the memory for the checksums of a truncated file.
const maxMissingPages = 1 << 26

// FindRoots scans a file for root pages that hold a bucket, including those of earlier transactions, and calls fn for each. It returns
// a tree without a root.
func FindRoots(f io.ReaderAt, size int64, bucket string, fn func(*Remains)) *Remains {
	m := meta{pageSize: guessPageSize(f), freelist: noFreelist}
	m.high = uint64(size) / uint64(m.pageSize)
	rootless := &Remains{meta: m, f: f, guessed: true}
	var buf page
	for id := uint64(2); id < m.high; id++ {
		var err error
		if buf, err = rootless.load(id, buf, nil); err != nil || buf.kind() != leafPage || !wellFormed(buf, nil, nil) {
			continue
		}
		for i := range buf.count() {
			if name, _, _ := buf.row(i); buf.isBucket(i) && string(name) == bucket {
				t := *rootless
				t.root = id
				fn(&t)
			}
		}
	}
	return rootless
}

// guessPageSize returns the size at which most of the first pages begin with their own ID.
func guessPageSize(f io.ReaderAt) (best uint32) {
	most := -1
	for size := uint32(4 << 10); size <= 64<<10; size *= 2 {
		n := 0
		for id := uint64(2); id < 1024; id++ {
			var header [pageHeader]byte
			if _, err := f.ReadAt(header[:], int64(id)*int64(size)); err == nil && page(header[:]).id() == id {
				n++
			}
		}
		if n > most {
			most, best = n, size
		}
	}
	return best
}

// Verified reports whether a checksum confirms every row that Scan passes to Visitor.Row.
func (t *Remains) Verified() bool { return t.verified }

// Sealed reports whether the transaction has a seal. If it is not also Verified, some of its rows may be wrong.
func (t *Remains) Sealed() bool { return t.sealed }

// Findings returns the damage that Survey has found, including what it could correct.
func (t *Remains) Findings() []error { return t.findings }

// A Visitor receives the contents of a bucket in key order. The bytes are valid only during a call.
type Visitor struct {
	Row func(key, value []byte) error
	// Lost reports that the rows in [from, to) cannot be read. A nil end is open.
	Lost func(from, to []byte) error
	// Doubtful, if not nil, receives what a damaged page seems to hold, before the call of Lost for that page.
	Doubtful func(key, value []byte) error
}

// Scan visits a bucket and returns the visitor's first error.
func (t *Remains) Scan(bucket string, v Visitor) error {
	name, seen := []byte(bucket), false
	root := t.newWalk(Visitor{Lost: func(from, to []byte) error {
		seen = seen || bytes.Compare(from, name) <= 0 && (to == nil || bytes.Compare(name, to) < 0)
		return nil
	}})
	var header []byte
	root.bucket = func(key, value []byte) error {
		if bytes.Equal(key, name) {
			header = bytes.Clone(value)
		}
		return nil
	}
	_ = root.page(t.root, nil, nil, 0) // its callbacks do not fail
	switch {
	case header != nil:
		return t.newWalk(v).contents(header)
	case seen || t.guessed:
		return v.Lost(nil, nil)
	}
	return nil
}

// A treeWalk visits the pages below one root.
type treeWalk struct {
	*Remains
	Visitor
	bucket  func(name, header []byte) error // nil unless this is the root bucket
	loaded  func(id uint64, one []byte)     // may be nil
	damaged func(id uint64, err error)      // may be nil
	visited map[uint64]bool                 // branches only: their children are visited once, so no walk can explode
	bufs    [maxDepth]page
}

func (t *Remains) newWalk(v Visitor) *treeWalk {
	return &treeWalk{Remains: t, Visitor: v, visited: map[uint64]bool{}}
}

// contents visits a bucket, given its entry in the root bucket.
func (w *treeWalk) contents(header []byte) error {
	if len(header) >= bucketHeader && order.Uint64(header) != 0 {
		return w.page(order.Uint64(header), nil, nil, 0)
	}
	inline := page(header[min(bucketHeader, len(header)):])
	if len(inline) < pageHeader || inline.kind() != leafPage || !wellFormed(inline, nil, nil) {
		return w.lose(0, Damaged(0, "a bucket has a malformed inline page"), nil, nil, nil)
	}
	return w.leaf(inline)
}

// page visits the subtree at id, whose keys have to be in [low, high).
func (w *treeWalk) page(id uint64, low, high []byte, depth int) error {
	if depth == maxDepth || w.visited[id] {
		return w.lose(id, Damaged(id, "it is referenced twice"), nil, low, high)
	}
	p, err := w.load(id, w.bufs[depth], w.loaded)
	w.bufs[depth] = p
	if err == nil && (!wellFormed(p, low, high) || p.kind() == leafPage && !w.fits(p, depth)) {
		err = Damaged(id, "it is malformed, or belongs elsewhere")
	}
	if err != nil {
		return w.lose(id, err, p, low, high)
	}
	if p.kind() == leafPage {
		return w.leaf(p)
	}
	w.visited[id] = true
	for i := range p.count() {
		from, _ := p.childKey(i)
		to := high
		if i+1 < p.count() {
			to, _ = p.childKey(i + 1)
		}
		if err := w.page(p.child(i), from, to, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// fits reports whether a leaf has the kind of rows that this walk expects. Only the root of a bucket can be empty.
func (w *treeWalk) fits(p page, depth int) bool {
	for i := range p.count() {
		if p.isBucket(i) != (w.bucket != nil) {
			return false
		}
	}
	return p.count() > 0 || depth == 0
}

func (w *treeWalk) leaf(p page) error {
	if w.bucket != nil {
		return eachRow(p, w.bucket)
	}
	return eachRow(p, w.Row)
}

func (w *treeWalk) lose(id uint64, err error, p page, low, high []byte) error {
	if w.damaged != nil {
		w.damaged(id, err)
	}
	if w.Doubtful != nil && len(p) > 0 {
		if err := eachRow(p, w.Doubtful); err != nil {
			return err
		}
	}
	return w.Lost(low, high)
}

// eachRow calls fn for the rows that lie within a page, which need not be valid.
func eachRow(p page, fn func(key, value []byte) error) error {
	for i := range min(p.count(), (len(p)-pageHeader)/elementBytes) {
		if key, value, ok := p.row(i); ok {
			if err := fn(key, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// wellFormed reports whether a page is a branch or a leaf whose keys ascend within [low, high).
func wellFormed(p page, low, high []byte) bool {
	n, isBranch := p.count(), p.kind() == branchPage
	if pageHeader+n*elementBytes > len(p) || isBranch && n == 0 || !isBranch && p.kind() != leafPage {
		return false
	}
	for i := range n {
		key, _, ok := p.row(i)
		if isBranch {
			key, ok = p.childKey(i)
		}
		if !ok || !inOrder(low, key, high, i, n) {
			return false
		}
		low = key
	}
	return true
}

// maxSalvageExtentBytes bounds what a damaged header can make load read. It is far above the largest page that requests can fill.
const maxSalvageExtentBytes = 512 << 20

// load reads a page with its overflow pages into buf. It calls loaded, if not nil, with each single page as the file has it. After an
// error, the result holds what could be read.
func (t *Remains) load(id uint64, buf page, loaded func(id uint64, one []byte)) (p page, err error) {
	if p = buf[:0]; id < 2 || id >= t.high {
		return p, Damaged(0, "page %d is referenced, but the file ends at page %d", id, t.high)
	}
	size := int(t.pageSize)
	for at, last := id, id; at <= last; at++ {
		p = slices.Grow(p, size)[:len(p)+size]
		one := p[len(p)-size:]
		if n, readErr := t.f.ReadAt(one, int64(at)*int64(size)); n < size {
			clear(one)
			err = readError(at, readErr)
		}
		if loaded != nil {
			loaded(at, one)
		}
		if err == nil && t.sums != nil && !correct(one, t.sums.sum(at)) {
			err = Damaged(at, "%w", errMismatch)
		}
		if at > id {
			continue
		}
		if p.id() != id || p.overflow() >= t.high-id || p.overflow() > maxSalvageExtentBytes/uint64(size) {
			return p, cmp.Or(err, Damaged(id, "its header is damaged"))
		}
		if last += p.overflow(); err != nil {
			return p, err // the header cannot be trusted
		}
	}
	return p, err
}

var errMismatch = errors.New("the page does not match its checksum")
