package backend

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"quoin.dev/pkg/vfs"
)

// Operators move a database to another disk, and leave a symbolic link. Whatever replaces the database replaces the link's target, or it
// would move the data back, and leave an outdated file where a backup job looks for it.

// maxLinks bounds a chain of links, like the kernel.
const maxLinks = 40

// Target returns the file that path names: path itself, or the end of its chain of symbolic links, which need not exist.
func Target(path string) string {
	for range maxLinks {
		next, err := os.Readlink(path)
		if err != nil {
			break
		}
		if !filepath.IsAbs(next) {
			next = filepath.Dir(path) + string(filepath.Separator) + next // Join would drop a linked directory before ".."
		}
		dir, name := filepath.Split(next)
		if resolved, err := filepath.EvalSymlinks(dir); err == nil {
			dir = resolved
		}
		path = filepath.Join(dir, name)
	}
	return path
}

// ScratchPath returns the path of a temporary file that can be renamed over the database at path. The next start removes it.
func ScratchPath(path, suffix string) string {
	if target := Target(path); target != path {
		return target + linkedScratchInfix + suffix
	}
	return filepath.Join(filepath.Dir(path), scratchPrefix+suffix)
}

// RemoveLinkedScratch removes the temporary files that a crash has left beside the target of a linked database. The caller must own the
// data directory.
func RemoveLinkedScratch(path string) error {
	target := Target(path)
	if target == path {
		return nil
	}
	dir, name := filepath.Split(target)
	entries, _ := os.ReadDir(dir) // opening the database reports a directory that cannot be used
	var err error
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), name+linkedScratchInfix) {
			err = errors.Join(err, vfs.OS().Remove(dir+e.Name()))
		}
	}
	return err
}

// Install durably replaces the closed database at path by the file from, which is in the directory of path. After a crash, the database is
// the old or the new one, and from still exists unless it is the new one.
func Install(fsys vfs.FS, from, path string) error {
	target := Target(path)
	err := fsys.Rename(from, target)
	if err != nil && target != path { // it may be on another disk
		err = vfs.ExplainAccess(moveAcrossDisks(fsys, from, target, scratchPath(path)))
	}
	if err != nil {
		return err
	}
	if target != path {
		if err := fsys.SyncDir(filepath.Dir(target)); err != nil {
			return err
		}
	}
	return fsys.SyncDir(filepath.Dir(path))
}

func moveAcrossDisks(fsys vfs.FS, from, to, temp string) error {
	source, err := vfs.Open(fsys, from)
	if err != nil {
		return err
	}
	err = vfs.WriteFile(fsys, to, temp, fileMode, func(w io.Writer) error {
		_, err := io.Copy(w, source)
		return err
	})
	if err = errors.Join(err, source.Close()); err != nil {
		return err
	}
	return fsys.Remove(from)
}
