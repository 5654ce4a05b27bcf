package restore

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/layout"
)

// checkEmpty returns an error if dir/subdir is not empty. subdir may be "", and flag names dir in the error. It ignores the paths
// in except, which the caller checks separately, and entries that belong to the volume, such as lost+found.
func checkEmpty(flag, dir, subdir string, except ...string) error {
	entries, err := os.ReadDir(filepath.Join(dir, subdir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s %q not empty or could not be read: %w", flag, dir, err)
	}
	for _, name := range layout.ForeignEntries(entries) {
		name = filepath.Join(subdir, name)
		path := filepath.Join(dir, name)
		if slices.ContainsFunc(except, func(other string) bool { return path == filepath.Clean(other) }) {
			continue
		}
		if strings.HasSuffix(name, stagingSuffix) {
			return fmt.Errorf("%s %q not empty or could not be read: %s belongs to a running or interrupted restore; "+
				"remove it if no restore is running", flag, dir, name)
		}
		return fmt.Errorf("%s %q not empty or could not be read: it contains %s; use a directory that is empty or does not exist",
			flag, dir, name)
	}
	return nil
}

// missingDirs returns those of path and its ancestors that do not exist yet, deepest first.
func missingDirs(path string) (dirs []string) {
	for path = filepath.Clean(path); path != filepath.Dir(path) && errors.Is(statError(path), fs.ErrNotExist); path = filepath.Dir(path) {
		dirs = append(dirs, path)
	}
	return dirs
}

// mkdirsExclusive durably creates dirs and their missing parents. It fails if one of dirs exists, since that one belongs to another
// restore. It returns those of dirs that it created, also on failure.
func mkdirsExclusive(dirs ...string) (created []string, err error) {
	fsys := vfs.LenientDirs(vfs.OS())
	for _, dir := range dirs {
		parent := filepath.Dir(dir)
		if err := vfs.MkdirAll(fsys, parent, dirPerm); err != nil {
			return created, err
		}
		if err := os.Mkdir(dir, dirPerm); err != nil {
			return created, err
		}
		created = append(created, dir)
		if err := fsys.SyncDir(parent); err != nil {
			return created, err
		}
	}
	return created, nil
}

// moveInto moves the entries of from into the existing directory to. That directory may be a volume root, which a rename cannot
// replace. order must end with the entry that a starting server looks for: the first segment in a WAL directory, or the WAL in a
// member directory. undo removes the moved entries.
func moveInto(from, to string, order func([]fs.DirEntry) iter.Seq2[int, fs.DirEntry]) (undo func() error, err error) {
	var moved []string
	undo = func() (err error) {
		for _, name := range moved {
			err = errors.Join(err, os.RemoveAll(name))
		}
		return err
	}
	entries, err := os.ReadDir(from)
	if err != nil {
		return undo, err
	}
	for _, e := range order(entries) {
		name := filepath.Join(to, e.Name())
		if err := os.Rename(filepath.Join(from, e.Name()), name); err != nil {
			return undo, err
		}
		moved = append(moved, name)
	}
	return undo, os.Remove(from)
}
