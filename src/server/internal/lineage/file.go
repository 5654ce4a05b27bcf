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

	"quoin.dev/pkg/vfs"

	"quoin.dev/storage/wal"
)

// blockBytes is the unit in which the files grow. It is generous, so that saving needs no free space.
const blockBytes = 16 << 10

// File stores a State in the WAL directory, so that it is lost, copied and moved together with the log that it describes.
//
// There are two files, which are overwritten in turn. Each holds one line of JSON, a line with its CRC-32, and padding. A torn write
// leaves the other one intact.
type File struct {
	fs       vfs.FS
	dir      string
	sequence uint64 // of the newest record; its parity selects the file
}

type record struct {
	Sequence uint64 `json:"sequence"`
	State
}

// OpenFile returns the newest intact State in a WAL directory, or nil if there is none.
func OpenFile(fsys vfs.FS, dir string) (*File, *State, error) {
	f := &File{fs: fsys, dir: dir}
	var newest *record
	for slot := range wal.LineageFiles {
		data, err := vfs.ReadFile(fsys, f.path(uint64(slot)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, nil, err
		}
		if r := decode(data); r != nil && (newest == nil || r.Sequence > newest.Sequence) {
			newest = r
		}
	}
	if newest == nil {
		return f, nil, nil
	}
	// The last process may not have synced this record. It must be durable before the other file is overwritten.
	f.sequence = newest.Sequence
	return f, &newest.State, f.write(newest)
}

func (f *File) path(sequence uint64) string {
	return filepath.Join(f.dir, wal.LineageFiles[sequence%2])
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
	data = append(data, bytes.Repeat([]byte(" "), blockBytes-len(data)%blockBytes)...)
	file, err := f.fs.OpenFile(f.path(r.Sequence), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if _, err = file.WriteAt(data, 0); err == nil {
		err = file.Datasync()
	}
	if err = errors.Join(err, file.Close()); err != nil || r.Sequence > uint64(len(wal.LineageFiles)) {
		return err
	}
	return f.fs.SyncDir(f.dir) // the first two records create the files
}
