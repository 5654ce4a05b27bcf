package lineage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"quoin.dev/pkg/vfs"

	"quoin.dev/storage/wal"
)

// blockBytes is the unit in which the files grow. It is generous, so that saving needs no free space.
const blockBytes = 16 << 10

// pageBytes is the unit in which they are overwritten.
const pageBytes = 4 << 10

// File stores a State in the WAL directory, so that it is lost, copied and moved together with the log that it describes.
//
// There are two files, which are overwritten in turn. Each holds one line of JSON, a line with its CRC-32, and padding. A torn write
// leaves the other one intact. They stay open, so that a member that has run out of descriptors can still save.
type File struct {
	slots    []vfs.File
	sequence uint64 // of the newest record; its parity selects the slot
	used     [2]int // the length of the record that this process last wrote to each slot
}

type record struct {
	Sequence uint64 `json:"sequence"`
	State
}

// Read returns the newest intact State in a WAL directory, or nil if there is none.
func Read(fsys vfs.FS, dir string) (*State, error) {
	newest, err := readNewest(fsys, dir)
	if newest == nil {
		return nil, err
	}
	return &newest.State, nil
}

func readNewest(fsys vfs.FS, dir string) (newest *record, err error) {
	for _, name := range wal.LineageFiles {
		data, err := vfs.ReadFile(fsys, filepath.Join(dir, name))
		// An unreadable file is like a torn one. Peers notice if the other one lacks something that matters.
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.EIO) {
			return nil, err
		}
		if r := decode(data); r != nil && (newest == nil || r.Sequence > newest.Sequence) {
			newest = r
		}
	}
	return newest, nil
}

// OpenFile is like Read, and opens or creates the files for saving. The caller must close the File unless there is an error.
func OpenFile(fsys vfs.FS, dir string) (_ *File, stored *State, err error) {
	newest, err := readNewest(fsys, dir)
	if err != nil {
		return nil, nil, err
	}
	f := new(File)
	defer func() {
		if err != nil {
			_ = f.Close()
		}
	}()
	for _, name := range wal.LineageFiles {
		slot, err := fsys.OpenFile(filepath.Join(dir, name), os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			return nil, nil, err
		}
		f.slots = append(f.slots, slot)
	}
	if newest != nil {
		// The last process may not have synced this record. It must be durable before the other file is overwritten.
		f.sequence, stored = newest.Sequence, &newest.State
		err = f.write(newest)
	} else {
		err = f.write(new(record)) // it is not valid, but takes the space that the second Save needs
	}
	if err != nil {
		return nil, nil, err
	}
	return f, stored, fsys.SyncDir(dir)
}

// Close closes the files.
func (f *File) Close() (err error) {
	for _, slot := range f.slots {
		err = errors.Join(err, slot.Close())
	}
	return err
}

// decode returns nil unless data is an intact record.
func decode(data []byte) *record {
	body, rest, _ := bytes.Cut(data, []byte("\n"))
	r := new(record)
	if !bytes.HasPrefix(rest, checksum(body)) || json.Unmarshal(body, r) != nil || r.Validate() != nil {
		return nil
	}
	if r.Peers == nil {
		r.Peers = map[uint64]Directory{}
	}
	return r
}

func checksum(body []byte) []byte { return fmt.Appendf(nil, "%08x\n", crc32.ChecksumIEEE(body)) }

// Save makes a State durable. Calls must not overlap.
func (f *File) Save(s State) error {
	if err := f.write(&record{Sequence: f.sequence + 1, State: s}); err != nil {
		return err
	}
	f.sequence++
	return nil
}

func (f *File) write(r *record) error {
	body, err := json.Marshal(r)
	if err != nil {
		return err
	}
	data := bytes.Join([][]byte{body, checksum(body)}, []byte("\n"))
	slot, used := f.slots[r.Sequence%2], &f.used[r.Sequence%2]
	size := roundUp(max(len(data), *used), pageBytes)
	if size > roundUp(*used, blockBytes) {
		size = roundUp(size, blockBytes)
	}
	if _, err := slot.WriteAt(append(data, bytes.Repeat([]byte(" "), size-len(data))...), 0); err != nil {
		return err
	}
	*used = len(data)
	return slot.Datasync()
}

func roundUp(n, unit int) int { return (n + unit - 1) / unit * unit }
