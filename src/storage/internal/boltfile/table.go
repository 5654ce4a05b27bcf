package boltfile

import (
	"encoding/binary"
	"io"
)

// A table is a file with the checksum of every page as a little-endian uint32, or 0 for a free page. It tells which page is damaged
// once the seal has shown that one is. It is never synced and never believed on its own, so it may be missing, stale or damaged.

// TablePath returns the name of the table of a database file.
func TablePath(database string) string { return database + ".sums" }

// WriteTable updates a table that describes previous, so that it describes s. With nil it writes the whole table.
func (s *State) WriteTable(table io.WriterAt, previous *State) error {
	const maxWriteBytes = 256 << 10
	var run []byte // consecutive chunks that have changed
	for i := 0; i <= len(s.chunks); i++ {
		changed := i < len(s.chunks) && (previous == nil || i >= len(previous.chunks) || s.chunks[i] != previous.chunks[i])
		if len(run) >= maxWriteBytes || len(run) > 0 && !changed {
			if _, err := table.WriteAt(run, int64(i)*4*chunkPages-int64(len(run))); err != nil {
				return err
			}
			run = run[:0]
		}
		if changed {
			run, _ = binary.Append(run, binary.LittleEndian, s.chunks[i][:])
		}
	}
	return nil
}

// readChunk returns a part of a table. What cannot be read is 0.
func readChunk(table io.ReaderAt, i int) *chunk {
	var data [4 * chunkPages]byte
	_, _ = table.ReadAt(data[:], int64(i)*int64(len(data)))
	c := new(chunk)
	_, _ = binary.Decode(data[:], binary.LittleEndian, c[:])
	return c
}

// locate returns the first page that differs from the table, or 0 if the table does not account for the seal.
func (s *State) locate(table io.ReaderAt) (first uint64) {
	var digest uint64
	for i, found := range s.chunks {
		for j, sum := range readChunk(table, i) {
			id := uint64(i*chunkPages + j)
			digest += digestOf(id, sum)
			if first == 0 && found[j] != 0 && found[j] != sum {
				first = id
			}
		}
	}
	if digest != s.seal {
		return 0
	}
	return first
}
