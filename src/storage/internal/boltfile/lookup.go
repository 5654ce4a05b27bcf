package boltfile

import (
	"encoding/binary"
	"runtime/debug"
	"unsafe"

	"go.etcd.io/bbolt"
)

// Mapped returns the used part of bbolt's mmap. It is valid while the transaction is open.
func Mapped(tx *bbolt.Tx) []byte {
	info := tx.DB().Info()
	base := *(*unsafe.Pointer)(unsafe.Pointer(&info.Data))
	return unsafe.Slice((*byte)(base), tx.Size())
}

// revisionBytes is the length of the shortest key that a Lookup can find: two big-endian numbers with a byte between them.
const revisionBytes = 17

// A Lookup finds rows in the mmap, in a bucket whose keys are revisions. It does what a bbolt cursor does, several times faster: it
// compares keys as two numbers, and keeps no stack. Reading a range is one lookup per key, so this is where big ranges spend their time.
//
// It verifies only the pages that hold the row and its element. A damaged page on the way can make it miss the row, but cannot make it
// return another one. A Lookup belongs to one goroutine.
type Lookup struct {
	state *State
	data  []byte
	root  uint64

	// Rows are often read in the order in which they were written.
	leaf     uint64    // offset of the leaf of the previous row; 0 = none
	index    int       // of that row
	verified [2]uint64 // the last page that was verified for an element, and for a row
}

// Lookup returns a Lookup for a bucket. mapped is the result of Mapped for the same transaction.
func (s *State) Lookup(mapped []byte, b Bucket) Lookup {
	return Lookup{state: s, data: mapped, root: b.root}
}

// Find returns the row whose key begins with a revision. It is valid while the transaction is open. If ok is false, only File.Seek can
// tell whether the row is missing, is in an inline bucket, or cannot be read.
func (l *Lookup) Find(main, sub uint64) (key, value []byte, ok bool) {
	if l.root == 0 {
		return nil, nil, false
	}
	// A damaged page leads out of bounds, and an unreadable one causes a memory fault.
	panicOnFault := debug.SetPanicOnFault(true)
	defer func() {
		debug.SetPanicOnFault(panicOnFault)
		if recover() != nil {
			l.leaf, ok = 0, false
		}
	}()
	if l.index++; !l.isAt(main, sub) {
		if l.descend(main, sub); !l.isAt(main, sub) {
			return nil, nil, false
		}
	}
	e := l.leaf + pageHeader + uint64(l.index)*elementBytes
	start := e + uint64(order.Uint32(l.data[e+leafPos:]))
	middle := start + uint64(order.Uint32(l.data[e+8:]))
	end := middle + uint64(order.Uint32(l.data[e+12:]))
	if !l.verify(0, e, e+elementBytes) || !l.verify(1, start, end) {
		return nil, nil, false
	}
	return l.data[start:middle], l.data[middle:end:end], true
}

// verify checks the pages that hold the bytes [from, to), except for the two that it has checked last.
func (l *Lookup) verify(kind int, from, to uint64) bool {
	size := uint64(l.state.pageSize)
	for id := from / size; id*size < to; id++ {
		if id != l.verified[0] && id != l.verified[1] && checksum(l.data[id*size:][:size]) != l.state.sum(id) {
			return false
		}
		l.verified[kind] = id
	}
	return true
}

// The offset within an element of its pos field, which is the distance from the element to its key.
const (
	branchPos = 0
	leafPos   = 4
)

func (l *Lookup) isAt(main, sub uint64) bool {
	if l.leaf == 0 || l.index < 0 || l.index >= page(l.data[l.leaf:]).count() {
		return false
	}
	m, s := l.key(l.leaf, l.index, leafPos)
	return m == main && s == sub
}

// descend moves to the last row that is not after the revision.
func (l *Lookup) descend(main, sub uint64) {
	l.leaf = 0
	id := l.root
	for range maxDepth {
		at := id * uint64(l.state.pageSize)
		p := page(l.data[at:])
		if p.id() != id {
			return
		}
		if p.kind() == leafPage {
			l.leaf, l.index = at, l.after(at, leafPos, main, sub)-1
			return
		}
		id = p.child(max(l.after(at, branchPos, main, sub), 1) - 1)
	}
}

// key returns the revision of element i of the page at an offset.
func (l *Lookup) key(at uint64, i int, pos uint64) (main, sub uint64) {
	e := at + pageHeader + uint64(i)*elementBytes
	k := l.data[e+uint64(order.Uint32(l.data[e+pos:])):]
	_ = k[revisionBytes-1]
	return binary.BigEndian.Uint64(k), binary.BigEndian.Uint64(k[9:])
}

// after returns the number of leading elements of the page at an offset that are not after the revision.
func (l *Lookup) after(at uint64, pos, main, sub uint64) int {
	low, high := 0, page(l.data[at:]).count()
	for low < high {
		mid := int(uint(low+high) >> 1)
		if m, s := l.key(at, mid, pos); m < main || (m == main && s <= sub) {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low
}
