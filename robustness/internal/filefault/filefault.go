// Package filefault damages the files of a data directory the way disks, file systems and people do. The lab, its damage campaign and
// the simulator share it.
package filefault

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"quoin.dev/pkg/vfs"
)

// File is a type of file in a data directory.
type File string

// The types of files. Only quoin has checksum tables, lineage files and sync marks.
const (
	Database  File = "database"
	Checksums File = "checksum table"
	Snapshot  File = "snapshot file"
	WAL       File = "WAL"
	Lineage   File = "lineage file"
	SyncMark  File = "sync mark"
)

var patterns = map[File]string{
	Database: "db", Checksums: "db.sums", Snapshot: "*.snap", WAL: "*.wal", Lineage: "lineage.?", SyncMark: "*.synced",
}

// StateFiles are the files whose loss costs a member only its state. LogFiles hold what it has promised to its peers. A type that is listed
// more often is drawn more often.
var (
	StateFiles = []File{Database, Database, Database, Database, Database, Database, Checksums, Snapshot}
	LogFiles   = []File{WAL, WAL, WAL, WAL, WAL, WAL, Lineage, SyncMark}
)

// Kind is a kind of damage.
type Kind string

// The kinds of damage. A block is a page of a database, and a page or a sector of any other file.
const (
	FlipBit    Kind = "flipped bit"
	ZeroBlock  Kind = "zeroed block"
	SwapBlocks Kind = "swapped blocks"
	// LostWrite returns one block to its contents at the last Remember, and Revert a whole database.
	LostWrite Kind = "lost write"
	Revert    Kind = "reverted"
	ZeroTail  Kind = "zeroed tail"
	Truncate  Kind = "truncated"
	Empty     Kind = "emptied"
	Delete    Kind = "deleted"
)

// Kinds lists all kinds of damage. Those that are hardest to detect are listed, and therefore drawn, more often.
var Kinds = []Kind{
	FlipBit, FlipBit, FlipBit, FlipBit, FlipBit, FlipBit, ZeroBlock, ZeroBlock, SwapBlocks, SwapBlocks, LostWrite, LostWrite,
	Revert, ZeroTail, Truncate, Empty, Delete,
}

// Spec limits the damage that Inject chooses from.
type Spec struct {
	Files []File
	// Kinds defaults to all kinds if it is nil.
	Kinds []Kind
	// Remembered makes damage to the WAL start in a part that existed at the last Remember.
	Remembered bool
}

// Damage describes the damage that Inject applied.
type Damage struct {
	File File
	Kind Kind
	Path string
	// Offset and Bytes are the damaged range. For SwapBlocks, Other is the offset of the second block.
	Offset, Bytes, Other int64
	// Bit is the mask of a flipped bit.
	Bit byte
	// Part names the bucket or the structure at Offset of a database.
	Part string
}

func (d Damage) String() string {
	text := fmt.Sprintf("%s %s: %s", d.File, filepath.Base(d.Path), d.Kind)
	switch d.Kind {
	case Revert, Empty, Delete:
		return text
	case SwapBlocks:
		text += fmt.Sprintf(" of %d bytes at %d and %d", d.Bytes, d.Offset, d.Other)
	case FlipBit, Truncate, ZeroTail:
		text += fmt.Sprintf(" at byte %d", d.Offset)
	default:
		text += fmt.Sprintf(" of %d bytes at %d", d.Bytes, d.Offset)
	}
	if d.Part != "" {
		text += " (" + d.Part + ")"
	}
	return text
}

// ErrNoTarget reports that the directory has no file that a Spec could damage.
var ErrNoTarget = errors.New("filefault: nothing to damage")

// Dir is a data directory. Its member may be running.
type Dir struct {
	snapDir, walDir string
	walFS           vfs.FS
	earlier         map[string][]byte // by path
}

// Open returns the data directory at a path.
func Open(path string) *Dir { return OpenSplit(path, vfs.OS(), filepath.Join(path, "member", "wal")) }

// OpenSplit returns a data directory whose WAL is in a directory of another file system.
func OpenSplit(path string, walFS vfs.FS, walDir string) *Dir {
	return &Dir{snapDir: filepath.Join(path, "member", "snap"), walDir: walDir, walFS: walFS, earlier: map[string][]byte{}}
}

// SetWAL replaces the file system of the WAL, as a simulated power cut does.
func (d *Dir) SetWAL(fsys vfs.FS) { d.walFS = fsys }

// list returns the files of a type, oldest first.
func (d *Dir) list(file File) (fsys vfs.FS, paths []string) {
	fsys, dir := vfs.OS(), d.snapDir
	if slices.Contains(LogFiles, file) {
		fsys, dir = d.walFS, d.walDir
	}
	entries, _ := fsys.ReadDir(dir) // a missing directory has no files
	for _, entry := range entries {
		if ok, _ := filepath.Match(patterns[file], entry.Name()); ok {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	return fsys, paths
}

// Remember saves the contents of all files, for LostWrite and Revert to restore.
func (d *Dir) Remember() error {
	clear(d.earlier)
	for _, file := range slices.Sorted(maps.Keys(patterns)) {
		fsys, paths := d.list(file)
		for _, path := range paths {
			data, err := read(fsys, file, path)
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
			d.earlier[path] = data
		}
	}
	return nil
}

// read returns the contents of a file. For a database or a WAL segment, it omits the preallocated tail.
func read(fsys vfs.FS, file File, path string) ([]byte, error) {
	f, err := vfs.Open(fsys, path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var data []byte
	for chunk := make([]byte, 64<<10); ; { // longer than any run of zeros in the lab's values
		n, err := f.ReadAt(chunk, int64(len(data)))
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		switch {
		case file == WAL && len(trimZeros(chunk[:n])) == 0:
			return trimZeros(data), nil
		case n == 0, file == Database && len(data) > 0 && int64(len(data)) >= usedBytes(data):
			return data, nil
		}
		data = append(data, chunk[:n]...)
	}
}

func trimZeros(data []byte) []byte { return bytes.TrimRight(data, "\x00") }

func pick[T any](r *rand.Rand, choices []T) T { return choices[r.IntN(len(choices))] }

// Inject applies random damage that changes one file, and makes the change durable.
func (d *Dir) Inject(r *rand.Rand, s Spec) (Damage, error) {
	const draws = 100
	if s.Kinds == nil {
		s.Kinds = Kinds
	}
	for range draws {
		file, kind := pick(r, s.Files), pick(r, s.Kinds)
		fsys, paths := d.list(file)
		if len(paths) == 0 {
			continue
		}
		t := target{fsys: fsys, Damage: Damage{File: file, Kind: kind, Path: pick(r, paths)}}
		if r.IntN(2) == 0 {
			t.Path = slices.Max(paths) // a restart may not need the older ones
		}
		t.earlier = d.earlier[t.Path]
		err := t.inject(r, s.Remembered && file == WAL)
		if !errors.Is(err, ErrNoTarget) && !errors.Is(err, os.ErrNotExist) { // a running member deletes old files
			return t.Damage, err
		}
	}
	return Damage{}, ErrNoTarget
}
