package boltfile

import (
	"bytes"
	"io"
	"os"
	"slices"
)

// A Builder writes a whole bbolt file in one pass from rows in key order. bbolt itself rewrites a page whenever a transaction
// adds to it, and frees the old page. With rows of megabytes, that leaves more free space than data. A Builder fills every
// page, writes it once and leaves no free pages.
//
// Pages are buffered until Flush, so the caller can close the view that supplied the rows before it waits for the disk.
type Builder struct {
	file     io.WriterAt
	pageSize int
	pages    []byte // not in the file yet
	first    uint64 // id of the first of them
	next     uint64 // id of the next page
	buckets  []builtBucket
	state    *State
}

// builtBucket is a bucket's entry in the root bucket.
type builtBucket struct{ name, header []byte }

// NewBuilder returns a Builder for an empty file.
func NewBuilder(f io.WriterAt) *Builder {
	size := os.Getpagesize()
	return &Builder{file: f, pageSize: size, first: 2, next: 2, state: &State{meta: meta{pageSize: uint32(size), txid: 1}}} // after the meta pages
}

// page adds a page and its overflow pages, and returns its id.
func (b *Builder) page(n *node) uint64 {
	id, start := b.next, len(b.pages)
	b.pages = n.appendTo(b.pages, id)
	extent := roundUp(len(b.pages)-start, b.pageSize)
	b.pages = append(b.pages, make([]byte, start+extent-len(b.pages))...)
	more := extent/b.pageSize - 1
	order.PutUint32(b.pages[start+12:], uint32(more))
	b.state.add(new(State), id, b.pages[start:])
	b.next += uint64(more) + 1
	return id
}

// Flush writes the pages that are in memory.
func (b *Builder) Flush() error {
	if len(b.pages) == 0 {
		return nil
	}
	_, err := b.file.WriteAt(b.pages, int64(b.first)*int64(b.pageSize))
	b.pages, b.first = b.pages[:0], b.next
	return err
}

// Add takes a bucket whose rows are complete.
func (b *Builder) Add(name []byte, t *Tree, sequence uint64) {
	b.buckets = append(b.buckets, builtBucket{slices.Clone(name), t.bucket(sequence)})
}

// Finish writes the root, an empty list of free pages, and the meta pages. It does not sync.
func (b *Builder) Finish() (*State, error) {
	slices.SortFunc(b.buckets, func(x, y builtBucket) int { return bytes.Compare(x.name, y.name) })
	t := b.Tree()
	for _, in := range b.buckets {
		t.add(in.name, in.header, bucketElement)
	}
	s := b.state
	s.root = t.root()
	s.freelist = b.page(&node{kind: freelistPage})
	s.high = b.next
	if err := b.Flush(); err != nil {
		return nil, err
	}
	_, err := b.file.WriteAt(s.metaPages(), 0)
	return s, err
}

// A Tree builds the pages of a bucket bottom-up. It keeps only the last page of each level.
type Tree struct {
	file   *Builder
	levels []*node // the leaf first
}

// Tree starts a bucket.
func (b *Builder) Tree() *Tree { return &Tree{file: b, levels: []*node{{kind: leafPage}}} }

// Add appends a row, whose key must sort after all earlier keys. It does not retain key or value.
func (t *Tree) Add(key, value []byte) { t.add(key, value, 0) }

func (t *Tree) add(key, value []byte, flags uint32) {
	leaf := t.levels[0]
	if len(leaf.elements) > 0 && leafIsFull(leaf.bytes(), elementBytes+len(key)+len(value), t.file.pageSize) {
		t.end(0, len(leaf.elements))
	}
	leaf.add(pageElement{flags: flags, keyBytes: uint32(len(key)), valueBytes: uint32(len(value))}, key, value)
}

// largeLeafPages is the size in pages above which a leaf takes no more rows, because changing one row rewrites the whole leaf.
const largeLeafPages = 16

// leafIsFull reports whether the next row should start a new leaf, given the sizes of the leaf and the row in bytes. The leaf
// continues into an overflow page if ending it would waste more than an eighth of the space or more than half a page.
func leafIsFull(bytes, row, pageSize int) bool {
	extent := roundUp(bytes, pageSize)
	switch {
	case extent > largeLeafPages*pageSize:
		return true
	case bytes+row <= extent:
		return false
	}
	return 8*(extent-bytes) <= min(max(extent, row), 4*pageSize)
}

// end writes the leading elements of a level's last page as a page, and links that page from the level above.
func (t *Tree) end(level, elements int) {
	n := t.levels[level]
	done := n.head(elements)
	key := done.data[:done.elements[0].keyBytes]
	if level+1 == len(t.levels) {
		t.levels = append(t.levels, &node{kind: branchPage})
	}
	above := t.levels[level+1]
	// bbolt requires at least two children in a branch, so keep one for the next page.
	if all := len(above.elements); all > 2 && above.bytes()+elementBytes+len(key) > t.file.pageSize {
		t.end(level+1, all-1)
	}
	above.add(pageElement{keyBytes: uint32(len(key)), child: t.file.page(&done)}, key, nil)
	n.elements = append(n.elements[:0], n.elements[elements:]...)
	n.data = append(n.data[:0], n.data[len(done.data):]...)
}

// root writes what is left and returns the id of the root page.
func (t *Tree) root() uint64 {
	for level := 0; ; level++ {
		n := t.levels[level]
		if level+1 == len(t.levels) {
			return t.file.page(n)
		}
		t.end(level, len(n.elements))
	}
}

// bucket writes the remaining pages and returns the bucket's value in the root bucket. A small bucket is inlined in that value.
func (t *Tree) bucket(sequence uint64) []byte {
	if leaf := t.levels[0]; len(t.levels) == 1 && leaf.bytes() <= t.file.pageSize/4 { // bbolt's limit
		return leaf.appendTo(appendBucketHeader(nil, 0, sequence), 0)
	}
	return appendBucketHeader(nil, t.root(), sequence)
}

func appendBucketHeader(to []byte, root, sequence uint64) []byte {
	return order.AppendUint64(order.AppendUint64(to, root), sequence)
}

// node is a page under construction.
type node struct {
	kind     uint16
	elements []pageElement
	data     []byte // keys and values
}

type pageElement struct {
	flags, keyBytes, valueBytes uint32
	child                       uint64 // in a branch
}

func (n *node) bytes() int { return pageHeader + len(n.elements)*elementBytes + len(n.data) }

func (n *node) add(e pageElement, key, value []byte) {
	n.elements = append(n.elements, e)
	n.data = append(append(n.data, key...), value...)
}

// head returns a node that holds the leading elements of n.
func (n *node) head(elements int) node {
	data := 0
	for _, e := range n.elements[:elements] {
		data += int(e.keyBytes + e.valueBytes)
	}
	return node{n.kind, n.elements[:elements], n.data[:data]}
}

// appendTo appends the page in bbolt's format, without overflow count and padding.
func (n *node) appendTo(to []byte, id uint64) []byte {
	to = order.AppendUint64(to, id)
	to = order.AppendUint16(to, n.kind)
	to = order.AppendUint16(to, uint16(len(n.elements)))
	to = order.AppendUint32(to, 0)
	at := uint32(len(n.elements) * elementBytes) // from the element to its key
	for _, e := range n.elements {
		if n.kind == branchPage {
			to = order.AppendUint32(to, at)
			to = order.AppendUint32(to, e.keyBytes)
			to = order.AppendUint64(to, e.child)
		} else {
			to = order.AppendUint32(to, e.flags)
			to = order.AppendUint32(to, at)
			to = order.AppendUint32(to, e.keyBytes)
			to = order.AppendUint32(to, e.valueBytes)
		}
		at += e.keyBytes + e.valueBytes - elementBytes
	}
	return append(to, n.data...)
}
