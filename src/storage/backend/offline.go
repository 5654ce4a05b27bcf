package backend

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/internal/boltfile"
)

// FileSize is the length of a store file, and how much of that is not free pages.
type FileSize struct{ Bytes, InUseBytes int64 }

// DefragmentFile rewrites the file of a stopped member without its free pages. It writes the copy to temp, a
// ScratchPath, and renames it over the file once it is durable. A crash therefore leaves either the old file or the new one. It
// holds the lock of the old file throughout. On a failure up to the rename, the file is unchanged and temp is removed. On a later
// failure the file has been replaced, but a crash may undo the rename.
//
// The new file has the owner, group and mode of the old one. If begin is not nil, it is called with the original size before copying starts.
func DefragmentFile(o Options, temp string, begin func(FileSize)) (before, after FileSize, err error) {
	o = o.withFileDefaults()
	if _, err := os.Stat(o.Path); err != nil {
		return before, after, openError(o.Path, err)
	}
	old, _, err := openFile(o)
	if err != nil {
		return before, after, err
	}
	defer func() {
		if old != nil {
			err = errors.Join(err, old.Close())
		}
	}()
	tx, err := newReadTx(old)
	if err != nil {
		return before, after, openError(o.Path, err)
	}
	before.Bytes, before.InUseBytes = old.sizeOf(tx)
	tx.release() // nothing writes to the file, so its pages stay as they are
	if begin != nil {
		begin(before)
	}
	if after, err = compactInto(o, tx, temp); err == nil && o.closeBeforeRename {
		err = old.Close()
		old = nil
	}
	target := Target(o.Path)
	if err == nil {
		err = o.Rename(temp, target)
	}
	if err != nil {
		if rerr := vfs.OS().Remove(temp); !errors.Is(rerr, fs.ErrNotExist) {
			err = errors.Join(err, rerr)
		}
		return before, after, damage.In(o.Path, fmt.Errorf("defragment %s: %w", o.Path, err))
	}
	return before, after, o.SyncDir(filepath.Dir(target))
}

// buildBufferBytes is how much of a new file is collected before it is written.
const buildBufferBytes = 1 << 20

// compactInto writes a durable copy.
func compactInto(o Options, old *readTx, name string) (size FileSize, err error) {
	if err := vfs.OS().Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return size, err
	}
	f, err := o.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, fileMode)
	if err != nil {
		return size, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := vfs.InheritAccess(f, old.file); err != nil {
		return size, err
	}
	file := boltfile.NewBuilder(f)
	for _, in := range old.all {
		t := file.Tree()
		for from, more := []byte(nil), true; more; {
			if from, _, more, err = copyRows(t, old.pages, in, from, buildBufferBytes); err != nil {
				return size, fmt.Errorf("copy bucket %s: %w", in.Name, err)
			}
			if err := file.Flush(); err != nil {
				return size, err
			}
		}
		file.Add(in.Name, t, in.Sequence)
	}
	built, err := file.Finish()
	if err != nil {
		return size, err
	}
	return FileSize{Bytes: built.Size(), InUseBytes: built.Size()}, f.Sync()
}

// copyRows adds the rows of a bucket that follow afterKey (nil = all rows) to a tree until it has copied limit bytes. It returns the
// last key and whether rows remain.
func copyRows(to *boltfile.Tree, from boltfile.File, in boltfile.Bucket, afterKey []byte, limit int) (last []byte, copied int, more bool, err error) {
	last = slices.Clone(afterKey)
	err = from.Scan(in, successor(afterKey), func(k, v []byte) bool {
		if more = copied >= limit; more {
			return false
		}
		to.Add(k, v)
		copied += rowBytes(k, v)
		last = append(last[:0], k...)
		return true
	})
	return last, copied, more, err
}

// successor returns the smallest key that follows key.
func successor(key []byte) []byte { return append(slices.Clip(key), 0) }

// rowBytes is how much a row counts toward the size of a chunk.
func rowBytes(k, v []byte) int { return len(k) + len(v) + rowOverheadBytes/2 }
