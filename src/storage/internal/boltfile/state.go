package boltfile

import (
	"hash/crc32"
	"io"
	"slices"
)

/*
Checksums

bbolt has no room for checksums in its pages, and etcd must be able to open the file. So the checksum of each page is kept in
memory, and only their digest is stored: as a seal in the unused bytes of the meta page. Opening a file reads every page anyway,
which yields the checksums again. They must add up to the seal.

  - The seal is in the same sector as the meta that commits the transaction, so no crash can separate the two.
  - Any other program that commits a transaction writes a meta page without a seal. Only the structure of such a file can be checked.
  - The seal has its own checksum, which covers the meta. A damaged seal counts as absent, and never condemns good pages.
  - A copy of the file carries the seal, so its receiver verifies the same checksums.

The digest says whether a page has changed, but not which one. A Table does that.
*/

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum returns the checksum of a single page. It is never 0, which stands for a free page.
func checksum(p []byte) uint32 { return max(crc32.Checksum(p, castagnoli), 1) }

// digestOf returns what a page adds to the digest. It includes the page's ID, so pages cannot trade places.
func digestOf(id uint64, sum uint32) uint64 {
	if sum == 0 {
		return 0
	}
	x := id*0x9e3779b97f4a7c15 + uint64(sum) // the steps of SplitMix64
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// chunkPages is the number of checksums that a transaction copies when it changes one of them.
const chunkPages = 1024

type chunk [chunkPages]uint32

// State is a transaction of a file, with the checksum of every page that it uses. It is immutable once the transaction is committed.
// It takes a thousandth of the file's size in memory, and shares what has not changed with the previous transaction.
type State struct {
	meta
	chunks []*chunk
	digest uint64
}

// PageBytes returns the size of a page.
func (s *State) PageBytes() int { return int(s.pageSize) }

// Size returns the length of the data in bytes, including free pages.
func (s *State) Size() int64 { return s.offset(s.high) }

// Sealed reports whether the Pass found a seal. Without one, the checksums describe whatever it found, and the next transaction seals that.
func (s *State) Sealed() bool { return s.sealed }

func (s *State) offset(id uint64) int64 { return int64(id) * int64(s.pageSize) }

// sum returns the checksum of a page, or 0 if it is free.
func (s *State) sum(id uint64) uint32 {
	if id/chunkPages >= uint64(len(s.chunks)) {
		return 0
	}
	return s.chunks[id/chunkPages][id%chunkPages]
}

// check verifies consecutive pages that must be in use.
func (s *State) check(first uint64, pages []byte) error {
	for p := range slices.Chunk(pages, int(s.pageSize)) {
		if s.sum(first) != checksum(p) {
			return Damaged(first, "the page does not match its checksum")
		}
		first++
	}
	return nil
}

// read fills pages from the file and verifies them.
func (s *State) read(f io.ReaderAt, first uint64, pages []byte) error {
	if n, err := f.ReadAt(pages, s.offset(first)); n < len(pages) {
		return readError(first+uint64(n)/uint64(s.pageSize), err)
	}
	return s.check(first, pages)
}

// next returns a copy of s that can be changed with set.
func (s *State) next() *State {
	return &State{meta: s.meta, chunks: slices.Clone(s.chunks), digest: s.digest}
}

// set changes the checksum of a page; 0 frees it. previous is the State that s was copied from, and stays unchanged.
func (s *State) set(previous *State, id uint64, sum uint32) {
	i := int(id / chunkPages)
	for len(s.chunks) <= i {
		s.chunks = append(s.chunks, new(chunk))
	}
	if i < len(previous.chunks) && s.chunks[i] == previous.chunks[i] {
		s.chunks[i] = new(*s.chunks[i])
	}
	at := &s.chunks[i][id%chunkPages]
	s.digest += digestOf(id, sum) - digestOf(id, *at)
	*at = sum
}

// add records consecutive pages that are about to be written. previous is as for set.
func (s *State) add(previous *State, first uint64, pages []byte) {
	for p := range slices.Chunk(pages, int(s.pageSize)) {
		s.set(previous, first, checksum(p))
		first++
	}
}

// metaPages returns both meta pages of a file that has only this transaction.
func (s *State) metaPages() []byte {
	pages := make([]byte, s.offset(2))
	for _, txid := range []uint64{s.txid - 1, s.txid} {
		m := s.meta
		m.txid = txid
		copy(pages[s.offset(txid%2):], putSeal(m.encode(), s.digest))
	}
	return pages
}
