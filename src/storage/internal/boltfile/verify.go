package boltfile

import (
	"bytes"
	"io"
	"slices"
	"sync/atomic"
)

// Peek is like a Pass, but follows only the last child of each branch in one bucket, and so cannot check the seal. The State serves
// only to read the pages that Peek has visited.
func Peek(f io.ReaderAt, size int64, bucket string) (*State, error) {
	p, err := newPass(f, size, nil, bucket)
	if err != nil {
		return nil, err
	}
	return p.state, p.checkRest()
}

// One read covers pages that are at most readAheadGapPages apart, up to readAheadBytes.
const (
	readAheadGapPages = 8
	readAheadBytes    = 256 << 10
)

// A checker checks subtrees on one goroutine.
type checker struct {
	*State        // shared by all checkers, which set its checksums atomically
	table  *State // the expected checksums; nil if they are unknown
	f      readAhead
	bufs   [][]byte // a page buffer per depth

	sparse bool // see Peek
	// Each of these functions may be nil.
	onBucket func(id uint64, name, header []byte) error        // replaces the check of a bucket's contents
	onRow    func(key, value []byte, isBucket bool)            // gets each row
	postpone func(id uint64, low, high []byte, depth int) bool // reports whether a subtree will be checked later
}

// load reads a page with its overflow pages and records their checksums.
func (c *checker) load(id uint64, depth int) (page, error) {
	if id < 2 || id >= c.high {
		return nil, Damaged(0, "page %d is referenced, but the file ends at page %d", id, c.high)
	}
	if depth >= maxDepth {
		return nil, Damaged(id, "the tree is deeper than %d", maxDepth)
	}
	for len(c.bufs) <= depth {
		c.bufs = append(c.bufs, make([]byte, c.pageSize))
	}
	p := page(c.bufs[depth][:c.pageSize])
	if _, err := c.f.ReadAt(p, c.offset(id)); err != nil {
		return nil, readError(id, err)
	}
	if p.id() != id {
		return nil, Damaged(id, "it has the header of page %d", p.id())
	}
	more := p.overflow()
	if more >= c.high-id || (more+1)*uint64(c.pageSize) >= maxExtentBytes {
		return nil, Damaged(id, "it has %d overflow pages, but the file ends at page %d", more, c.high)
	}
	if err := c.record(id, p); err != nil || more == 0 { // before a damaged length is allocated
		return p, err
	}
	n := int(c.offset(more + 1))
	p = slices.Grow(p, n-len(p))[:n]
	if _, err := c.f.ReadAt(p[c.pageSize:], c.offset(id+1)); err != nil {
		return nil, readError(id, err)
	}
	c.bufs[depth] = p
	return p, c.record(id+1, p[c.pageSize:])
}

// record sets the checksums of consecutive pages.
func (c *checker) record(id uint64, pages []byte) error {
	for one := range slices.Chunk(pages, int(c.pageSize)) {
		sum := checksum(one)
		if atomic.SwapUint32(&c.chunks[id/chunkPages][id%chunkPages], sum) != 0 {
			return Damaged(id, "it is referenced twice")
		}
		if c.table != nil && c.table.sum(id) != sum {
			return Damaged(id, "the page does not match its checksum")
		}
		id++
	}
	return nil
}

func (c *checker) freelistPage() error {
	p, err := c.load(c.freelist, 0)
	if err != nil {
		return err
	}
	first, n := 0, uint64(p.count())
	if n == freelistLongCount {
		first, n = 1, order.Uint64(p[pageHeader:])
	}
	if p.kind() != freelistPage || n > uint64(len(p)-pageHeader)/8-uint64(first) {
		return Damaged(c.freelist, "it is not a freelist")
	}
	for i := range int(n) {
		if id := order.Uint64(p[pageHeader+8*(first+i):]); id < 2 || id >= c.high {
			return Damaged(c.freelist, "the freelist contains page %d, but the file ends at page %d", id, c.high)
		}
	}
	return nil
}

// page checks the subtree at id, whose keys have to be in [low, high).
func (c *checker) page(id uint64, low, high []byte, depth int) error {
	if c.postpone != nil && c.postpone(id, low, high, depth) {
		return nil
	}
	p, err := c.load(id, depth)
	if err != nil {
		return err
	}
	switch p.kind() {
	case leafPage:
		return c.leaf(id, p, low, high, depth)
	case branchPage:
		return c.branch(p, low, high, depth)
	}
	return Damaged(id, "it is neither a branch nor a leaf (flags %#x)", p.kind())
}

// inOrder reports whether key may be element i of n. after is the previous key, or the lower bound for the first element.
func inOrder(after, key, high []byte, i, n int) bool {
	if i == n-1 && high != nil && bytes.Compare(key, high) >= 0 {
		return false
	}
	order := bytes.Compare(after, key)
	return order < 0 || order == 0 && i == 0
}

func (c *checker) branch(p page, low, high []byte, depth int) error {
	n := p.count()
	if n == 0 || pageHeader+n*elementBytes > len(p) {
		return Damaged(p.id(), "the branch has %d elements", n)
	}
	for i := range n {
		key, ok := p.childKey(i)
		if !ok || !inOrder(low, key, high, i, n) {
			return Damaged(p.id(), "element %d of the branch is malformed or out of order", i)
		}
		low = key
	}
	if c.sparse {
		return c.children(p, n-1, n, high, depth)
	}
	return c.children(p, 0, n, high, depth)
}

// children checks the subtrees of the elements [from, to) of a valid branch page.
func (c *checker) children(p page, from, to int, high []byte, depth int) error {
	for i := from; i < to; i++ {
		key, _ := p.childKey(i)
		next := high
		if i+1 < p.count() {
			next, _ = p.childKey(i + 1)
		}
		if c.postpone == nil {
			c.readSiblings(p, i, to)
		}
		if err := c.page(p.child(i), key, next, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// readSiblings reads ahead the children [from, to) of a branch page, as far as they follow each other in the file.
func (c *checker) readSiblings(p page, from, to int) {
	first := p.child(from)
	if first >= c.high || c.f.has(c.offset(first), int(c.pageSize)) {
		return
	}
	last := first
	for i := from + 1; i < to; i++ {
		id := p.child(i)
		if id <= last || id-last > readAheadGapPages || c.offset(id-first) >= readAheadBytes {
			break
		}
		last = id
	}
	if last > first {
		c.f.fill(c.offset(first), int(c.offset(last-first+1)))
	}
}

// leaf checks a leaf that is page id, or is inlined in it.
func (c *checker) leaf(id uint64, p page, low, high []byte, depth int) error {
	n := p.count()
	if pageHeader+n*elementBytes > len(p) {
		return Damaged(id, "the leaf has %d elements", n)
	}
	for i := range n {
		key, value, ok := p.row(i)
		if !ok || !inOrder(low, key, high, i, n) {
			return Damaged(id, "element %d of the leaf is malformed or out of order", i)
		}
		low = key
		if c.onRow != nil {
			c.onRow(key, value, p.isBucket(i))
		}
		if p.isBucket(i) {
			if err := c.bucket(id, key, value, depth); err != nil {
				return err
			}
		}
	}
	return nil
}

// bucket checks the tree of a bucket, or the inline page of a small bucket.
func (c *checker) bucket(id uint64, name, value []byte, depth int) error {
	if len(value) < bucketHeader {
		return Damaged(id, "bucket %q has no header", name)
	}
	if c.onBucket != nil {
		return c.onBucket(id, name, value)
	}
	if root := order.Uint64(value); root != 0 {
		return c.page(root, nil, nil, depth+1)
	}
	inline := page(value[bucketHeader:])
	if len(inline) < pageHeader || inline.kind() != leafPage {
		return Damaged(id, "bucket %q has a malformed inline page", name)
	}
	return c.leaf(id, inline, nil, nil, depth+1)
}
