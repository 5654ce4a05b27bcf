// Package boltfile reads and writes the page format of bbolt, and protects every page with a checksum.
//
// The format is private to bbolt, so a test pins its version. No other package depends on the format.
package boltfile

import (
	"bytes"
	"encoding/binary"
	"sort"
)

const (
	pageHeader    = 16
	elementBytes  = 16
	bucketHeader  = 16
	branchPage    = 0x01
	leafPage      = 0x02
	metaPage      = 0x04
	freelistPage  = 0x10
	bucketElement = 0x01

	maxDepth       = 32
	maxExtentBytes = 1 << 31
)

var order = binary.NativeEndian // bbolt writes its structures as they are in memory

// page is a page with its overflow pages, or the inline page of a small bucket.
type page []byte

func (p page) id() uint64         { return order.Uint64(p) }
func (p page) kind() uint16       { return order.Uint16(p[8:]) }
func (p page) count() int         { return int(order.Uint16(p[10:])) }
func (p page) overflow() uint64   { return uint64(order.Uint32(p[12:])) }
func (p page) child(i int) uint64 { return order.Uint64(p[pageHeader+i*elementBytes+8:]) }

// isBucket reports whether row i of a leaf is a nested bucket.
func (p page) isBucket(i int) bool {
	return order.Uint32(p[pageHeader+i*elementBytes:])&bucketElement != 0
}

// row returns row i of a leaf. ok is false if it does not lie within the page.
func (p page) row(i int) (key, value []byte, ok bool) {
	e := pageHeader + i*elementBytes
	return p.element(e, order.Uint32(p[e+4:]), order.Uint32(p[e+8:]), order.Uint32(p[e+12:]))
}

// childKey returns the first key of child i of a branch. ok is false if it does not lie within the page.
func (p page) childKey(i int) (key []byte, ok bool) {
	e := pageHeader + i*elementBytes
	key, _, ok = p.element(e, order.Uint32(p[e:]), order.Uint32(p[e+4:]), 0)
	return key, ok
}

// element returns the key and value of the element at an offset. pos is relative to the element.
func (p page) element(at int, pos, keyBytes, valueBytes uint32) (key, value []byte, ok bool) {
	start := uint64(at) + uint64(pos)
	end := start + uint64(keyBytes)
	if keyBytes == 0 || end+uint64(valueBytes) > uint64(len(p)) {
		return nil, nil, false
	}
	return p[start:end], p[end : end+uint64(valueBytes)], true
}

// childFor returns the index of the child of a valid branch whose range includes key.
func (p page) childFor(key []byte) int {
	return sort.Search(p.count()-1, func(i int) bool {
		first, _ := p.childKey(i + 1)
		return bytes.Compare(first, key) > 0
	})
}

// references calls fn for the pages that a valid page points to: the children of a branch, or the roots of a leaf's buckets.
func (p page) references(fn func(id uint64)) {
	for i := range p.count() {
		switch {
		case p.kind() == branchPage:
			fn(p.child(i))
		case p.kind() == leafPage && p.isBucket(i):
			if _, header, _ := p.row(i); order.Uint64(header) != 0 {
				fn(order.Uint64(header))
			}
		}
	}
}

func roundUp(n, unit int) int { return (n + unit - 1) / unit * unit }
