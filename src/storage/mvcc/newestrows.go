package mvcc

import (
	"encoding/binary"
	"hash/maphash"
	"os"
	"slices"
)

// newestRows finds the newest row of each key when the keys do not fit in memory. It partitions the rows by key into a file, and
// then loads one partition at a time. A randomly seeded hash of 128 bits stands for the key.
type newestRows struct {
	seeds      [2]maphash.Seed
	file       *os.File
	fileBytes  int64
	partitions []partition
}

type partition struct {
	blocks []int64 // offsets of full blocks in the file, oldest first
	tail   []byte  // records that do not fill a block yet
}

type rowRef struct {
	position int64 // among the rows of the bucket, or deletedKey
	lease    int64
}

const (
	deletedKey = -1

	spillRecordBytes = 32 // the key's hash and a rowRef
	spillBlockBytes  = 256 * spillRecordBytes
)

func newNewestRows(spill *os.File, partitions int) *newestRows {
	return &newestRows{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, file: spill, partitions: make([]partition, partitions)}
}

// add records a row, which supersedes the earlier rows of its key.
func (r *newestRows) add(key []byte, row rowRef) error {
	hash := maphash.Bytes(r.seeds[0], key)
	p := &r.partitions[hash%uint64(len(r.partitions))]
	for _, word := range [...]uint64{hash, maphash.Bytes(r.seeds[1], key), uint64(row.position), uint64(row.lease)} {
		p.tail = binary.NativeEndian.AppendUint64(p.tail, word)
	}
	if len(p.tail) < spillBlockBytes {
		return nil
	}
	_, err := r.file.WriteAt(p.tail, r.fileBytes)
	p.blocks, p.tail = append(p.blocks, r.fileBytes), p.tail[:0]
	r.fileBytes += spillBlockBytes
	return err
}

// each calls fn, in no particular order, with the newest row of every key that is not deleted.
func (r *newestRows) each(fn func(rowRef)) error {
	newest, block := map[[16]byte]rowRef{}, make([]byte, spillBlockBytes)
	load := func(records []byte) {
		for record := range slices.Chunk(records, spillRecordBytes) {
			newest[[16]byte(record)] = rowRef{int64(binary.NativeEndian.Uint64(record[16:])), int64(binary.NativeEndian.Uint64(record[24:]))}
		}
	}
	for _, p := range r.partitions {
		clear(newest)
		for _, offset := range p.blocks {
			if _, err := r.file.ReadAt(block, offset); err != nil {
				return err
			}
			load(block)
		}
		load(p.tail)
		for _, row := range newest {
			if row.position != deletedKey {
				fn(row)
			}
		}
	}
	return nil
}
