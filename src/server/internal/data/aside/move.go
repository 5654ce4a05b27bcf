package aside

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"quoin.dev/pkg/vfs"

	"quoin.dev/storage/backend"
)

// copyBytes is the unit in which a file is copied, and so the most that one unreadable sector costs.
const copyBytes = 64 << 10

// Move moves files of fsys into the set, durably and one at a time. It skips those that do not exist, and overwrites nothing.
func (s Set) Move(fsys vfs.FS, paths ...string) error {
	for _, path := range paths {
		err := s.move(fsys, path)
		if errors.Is(err, fs.ErrNotExist) {
			// A released WAL segment can be purged at any point of the move.
			if _, err := fsys.Stat(path); errors.Is(err, fs.ErrNotExist) {
				continue
			}
		}
		if err != nil {
			return fmt.Errorf("member: move %s aside: %w", path, err)
		}
	}
	return nil
}

func (s Set) move(fsys vfs.FS, path string) error {
	target := s.unusedName(filepath.Base(path))
	path = backend.Target(path) // a link stays, for the file that replaces this one
	info, err := fsys.Stat(path)
	if err != nil {
		return err
	}
	// A rename fails if the WAL has its own disk, and fsys need not be the operating system's at all.
	native, err := s.FS.Stat(path)
	renamed := err == nil && os.SameFile(info, native) && fsys.Rename(path, target) == nil
	if !renamed {
		fill := func(w io.Writer) error { return copyReadable(w, fsys, path, info.Size()) }
		if err := vfs.WriteFile(s.FS, target, filepath.Join(s.Path, "copy.part"), fileMode, fill); err != nil {
			return err
		}
		if err := fsys.Remove(path); err != nil {
			return err
		}
	}
	return errors.Join(s.FS.SyncDir(s.Path), fsys.SyncDir(filepath.Dir(path)))
}

func (s Set) unusedName(name string) string {
	path := filepath.Join(s.Path, name)
	for n := 1; ; n++ {
		if _, err := os.Lstat(path); err != nil {
			return path
		}
		path = filepath.Join(s.Path, fmt.Sprintf("%s.%d", name, n))
	}
}

// copyReadable copies a file, with zeros in place of what cannot be read: that may be the damage.
func copyReadable(w io.Writer, fsys vfs.FS, path string, size int64) error {
	f, err := vfs.Open(fsys, path)
	if err != nil {
		return err
	}
	defer f.Close()
	buf := make([]byte, copyBytes)
	for at := int64(0); at < size; at += copyBytes {
		block := buf[:min(copyBytes, size-at)]
		n, _ := f.ReadAt(block, at)
		clear(block[n:])
		if _, err := w.Write(block); err != nil {
			return err
		}
	}
	return nil
}
