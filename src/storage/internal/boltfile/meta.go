package boltfile

import (
	"hash/crc32"
	"hash/fnv"
	"io"
	"math/bits"
	"os"
)

const (
	boltMagic    = 0xED0CDAED
	boltVersion  = 2
	noFreelist   = ^uint64(0)
	minPageBytes = 1 << 10
	maxPageBytes = 1 << 24

	// metaEnd is where bbolt's part of a meta page ends. It writes zeros after that, and never reads them.
	metaEnd = pageHeader + 64
	// The seal follows: sealMagic, the digest, and a CRC-32C of the meta and both. It is in the same disk sector as the meta.
	sealMagic = "qsl1"
	sealEnd   = metaEnd + len(sealMagic) + 8 + 4
)

// meta describes a transaction.
type meta struct {
	pageSize             uint32
	root, freelist, high uint64
	txid                 uint64

	sealed bool
	seal   uint64 // the digest of the pages in use
}

func parseMeta(p []byte) (m meta, ok bool) {
	d := p[pageHeader:]
	h := fnv.New64a()
	_, _ = h.Write(d[:56])
	if order.Uint32(d) != boltMagic || order.Uint32(d[4:]) != boltVersion || order.Uint64(d[56:]) != h.Sum64() {
		return m, false
	}
	m = meta{
		pageSize: order.Uint32(d[8:]), root: order.Uint64(d[16:]), freelist: order.Uint64(d[32:]), high: order.Uint64(d[40:]),
		txid: order.Uint64(d[48:]),
	}
	// A seal that is damaged, or was left behind by an earlier meta, does not count.
	if string(p[metaEnd:][:len(sealMagic)]) == sealMagic && order.Uint32(p[sealEnd-4:]) == crc32.Checksum(p[pageHeader:sealEnd-4], castagnoli) {
		m.sealed, m.seal = true, order.Uint64(p[metaEnd+len(sealMagic):])
	}
	return m, m.pageSize >= minPageBytes && m.pageSize <= maxPageBytes && m.pageSize&(m.pageSize-1) == 0
}

// encode returns the meta page in which bbolt expects this transaction, without a seal.
func (m meta) encode() []byte {
	p := order.AppendUint64(make([]byte, 0, m.pageSize), m.txid%2)
	p = order.AppendUint16(p, metaPage)[:pageHeader]
	for _, v := range []uint32{boltMagic, boltVersion, m.pageSize, 0} {
		p = order.AppendUint32(p, v)
	}
	for _, v := range []uint64{m.root, 0, m.freelist, m.high, m.txid} {
		p = order.AppendUint64(p, v)
	}
	h := fnv.New64a()
	_, _ = h.Write(p[pageHeader:])
	return order.AppendUint64(p, h.Sum64())[:m.pageSize]
}

// putSeal adds a seal to a meta page and returns that page.
func putSeal(p []byte, digest uint64) []byte {
	copy(p[metaEnd:], sealMagic)
	order.PutUint64(p[metaEnd+len(sealMagic):], digest)
	order.PutUint32(p[sealEnd-4:], crc32.Checksum(p[pageHeader:sealEnd-4], castagnoli))
	return p
}

// findMeta returns the transaction that bbolt would choose: the latest one with a valid meta page.
func findMeta(f io.ReaderAt, size int64) (meta, error) {
	var readErr error
	read := func(at int64) (meta, bool) {
		var p [sealEnd]byte
		if at+int64(len(p)) > size {
			return meta{}, false
		}
		if _, err := f.ReadAt(p[:], at); err != nil {
			readErr = err
			return meta{}, false
		}
		return parseMeta(p[:])
	}
	m0, ok0 := read(0)
	var m1 meta
	var ok1 bool
	if ok0 {
		m1, ok1 = read(int64(m0.pageSize))
	} else {
		for at := int64(minPageBytes); at <= maxPageBytes && !ok1; at *= 2 {
			m1, ok1 = read(at)
		}
	}
	switch {
	case readErr != nil: // bbolt reads both meta pages through the mmap, and would crash
		return m0, readError(0, readErr)
	case ok0 && (!ok1 || m0.txid >= m1.txid):
		return m0, nil
	case ok1:
		return m1, nil
	case size < int64(2*os.Getpagesize()):
		return m0, Damaged(0, "the file is too small (%d bytes)", size)
	case otherByteOrder(f):
		return m0, ErrByteOrder
	default:
		return m0, Damaged(0, "no valid meta page; it may not be an etcd database")
	}
}

// otherByteOrder reports whether the first meta page begins with the byte-swapped magic number.
func otherByteOrder(f io.ReaderAt) bool {
	var magic [4]byte
	_, err := f.ReadAt(magic[:], pageHeader)
	return err == nil && order.Uint32(magic[:]) == bits.ReverseBytes32(boltMagic)
}
